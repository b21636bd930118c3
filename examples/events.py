from confluent_kafka import Consumer, Producer

producer = Producer({'bootstrap.servers': '127.0.0.1:9092'})
producer.produce('events', key='alice', value='signed up')
producer.flush()

consumer = Consumer({'bootstrap.servers': '127.0.0.1:9092', 'group.id': 'mailer', 'auto.offset.reset': 'earliest'})
consumer.subscribe(['events'])
message = consumer.poll(30)
print(message.offset(), message.key().decode(), message.value().decode())
consumer.close()
