# ask_many.py: send concurrent requests, matched by correlation-id
import zmq

dealer = zmq.Context().socket(zmq.DEALER)
dealer.connect("tcp://127.0.0.1:5558")
for currency in "USD", "SEK":
    dealer.send_multipart([b"rates", b"correlation-id: " + currency.encode(), b'{"From": "EUR", "To": "%s"}' % currency.encode()])
for _ in range(2):
    name, headers, payload = dealer.recv_multipart()
    headers = dict(line.split(": ", 1) for line in headers.decode().splitlines())
    print(headers["correlation-id"], payload.decode())
