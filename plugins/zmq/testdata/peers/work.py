# work.py: receive from a queue that a service binds
import zmq

pull = zmq.Context().socket(zmq.PULL)
pull.connect("tcp://127.0.0.1:5557")
while True:
    name, headers, payload = pull.recv_multipart()
    headers = dict(line.split(": ", 1) for line in headers.decode().splitlines())
    print(name.decode(), headers, payload.decode())
