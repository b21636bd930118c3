# Errors that the other transcripts do not show.

> POST /v1/projects/default/instances/default/databases/postgres/sessions
= $session=name
< status=200
< json: approximateLastUseTime=<time> createTime=<time> name=$session

# A read would have to wait for more than an hour.
> POST /v1/$session:executeSql
  {"sql": "SELECT 1", "transaction": {"singleUse": {"readOnly": {"readTimestamp": "2100-01-01T00:00:00Z"}}}}
< status=504
< json:
<   error: code=504 status=DEADLINE_EXCEEDED
<     message="the timestamp of the read is more than an hour in the future"

# A request has one byte more than 10 MiB.
> POST /v1/$session:executeSql
  $(10485761 x)
< status=429
< json:
<   error: code=429 status=RESOURCE_EXHAUSTED
<     message="the request is too long"

# The body breaks off at a damaged chunk.
> POST /v1/$session:executeSql
  transfer-encoding: chunked
  nonsense\n
< status=499
< json:
<   error: code=499 status=CANCELLED
<     message="the request is incomplete"
