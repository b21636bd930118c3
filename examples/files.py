import sys

import boto3

url = sys.argv[1] if len(sys.argv) > 1 else 'http://127.0.0.1:9000'
s3 = boto3.client('s3', endpoint_url=url, aws_access_key_id='any', aws_secret_access_key='any')
s3.create_bucket(Bucket='reports')
s3.put_object(Bucket='reports', Key='2026/sales.csv', Body=b'alice,30')

for entry in s3.list_objects_v2(Bucket='reports', Prefix='2026/')['Contents']:
    print(entry['Key'], s3.get_object(Bucket='reports', Key=entry['Key'])['Body'].read().decode())

# Only one writer can create a key. Table formats such as Delta Lake commit in this way.
try:
    s3.put_object(Bucket='reports', Key='2026/sales.csv', Body=b'bob,40', IfNoneMatch='*')
except s3.exceptions.ClientError as error:
    print(error.response['Error']['Code'])
