# send.py: send to a queue that a service binds
import zmq

context = zmq.Context()
push = context.socket(zmq.PUSH)
push.connect("tcp://127.0.0.1:5557")
push.send_multipart([b"jobs", b"content-type: application/json\nx-tenant: acme", b'{"id": 7}'])
push.close()
context.term()  # flush before exiting
