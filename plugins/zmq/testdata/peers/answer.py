# answer.py: reply to services that connect
import zmq

router = zmq.Context().socket(zmq.ROUTER)
router.bind("tcp://127.0.0.1:5558")
while True:
    peer, name, headers, payload = router.recv_multipart()
    correlation = next(line for line in headers.splitlines() if line.lower().startswith(b"correlation-id:"))
    router.send_multipart([peer, b"reply", correlation, b'{"Rate": 1.25}'])
