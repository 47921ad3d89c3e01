# ask.py: send one request at a time
import zmq

req = zmq.Context().socket(zmq.REQ)
req.connect("tcp://127.0.0.1:5558")
req.send_multipart([b"rates", b"", b'{"From": "EUR", "To": "USD"}'])
name, headers, payload = req.recv_multipart()
print(payload.decode())
