# listen.py: subscribe to a fan-out that a service binds
import zmq

sub = zmq.Context().socket(zmq.SUB)
sub.connect("tcp://127.0.0.1:5556")
sub.subscribe("sport.")
while True:
    name, headers, payload = sub.recv_multipart()
    print(name.decode(), payload.decode())
