# publish.py: publish to services that connect
import time
import zmq

pub = zmq.Context().socket(zmq.PUB)
pub.bind("tcp://127.0.0.1:5556")
while True:
    pub.send_multipart([b"sport.chess", b"", b"a draw"])
    time.sleep(0.5)  # repeat for late subscribers
