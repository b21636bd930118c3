# Transactions that the client must repeat. The emulator runs only one at a time.

> POST /v1/projects/aborts/instances
  {"instanceId": "main", "instance": {"config": "projects/aborts/instanceConfigs/emulator-config", "displayName": "Main", "nodeCount": 1}}
= $operation=name
< status=200
< json: done=true name=$operation
<   metadata: @type=type.googleapis.com/google.spanner.admin.instance.v1.CreateInstanceMetadata endTime=<time> startTime=<time>
<     instance: config=projects/aborts/instanceConfigs/emulator-config createTime=<time> displayName=Main
<       name=projects/aborts/instances/main nodeCount=1 processingUnits=1000 state=READY updateTime=<time>
<   response: @type=type.googleapis.com/google.spanner.admin.instance.v1.Instance
<     config=projects/aborts/instanceConfigs/emulator-config createTime=<time> displayName=Main
<     name=projects/aborts/instances/main nodeCount=1 processingUnits=1000 state=READY updateTime=<time>
> POST /v1/projects/aborts/instances/main/databases
  {"createStatement": "CREATE DATABASE shop", "extraStatements": [
  "CREATE TABLE Items (Id INT64, Stock INT64) PRIMARY KEY (Id)"]}
= $operation=name
< status=200
< json: done=true name=$operation
<   metadata: @type=type.googleapis.com/google.spanner.admin.database.v1.CreateDatabaseMetadata
<     database=projects/aborts/instances/main/databases/shop
<   response: @type=type.googleapis.com/google.spanner.admin.database.v1.Database createTime=<time>
<     databaseDialect=GOOGLE_STANDARD_SQL earliestVersionTime=<time> name=projects/aborts/instances/main/databases/shop
<     state=READY versionRetentionPeriod=600s
> POST /v1/projects/aborts/instances/main/databases/shop/sessions
= $session=name
< status=200
< json: approximateLastUseTime=<time> createTime=<time> name=$session

# Another session changes what a transaction has read.
> POST /v1/$session:executeSql
  {"sql": "SELECT COUNT(*) FROM Items", "transaction": {"begin": {"readWrite": {}}}, "seqno": 1}
= $writer=id
< status=200
< json: rows=[["0"]]
<   metadata:
<     rowType: fields[]: type: code=INT64
<     transaction: id=$writer
> POST /v1/projects/aborts/instances/main/databases/shop/sessions
  {"session": {"multiplexed": true}}
= $other=name
< status=200
< json: approximateLastUseTime=<time> createTime=<time> multiplexed=true name=$other
> POST /v1/$other:commit
  {"singleUseTransaction": {"readWrite": {}}, "mutations": [
  {"insert": {"table": "Items", "columns": ["Id"], "values": [["1"]]}}]}
< status=200
< json: commitTimestamp=<time>
> POST /v1/$session:commit
  {"transactionId": "$writer", "mutations": [{"insert": {"table": "Items", "columns": ["Id"], "values": [["2"]]}}]}
< status=409
< json:
<   error: code=409 status=ABORTED
<     details[]: @type=type.googleapis.com/google.rpc.RetryInfo retryDelay=0.002s
<     message="could not serialize access due to concurrent update"

# A transaction stays idle for too long.
> POST /v1/$session:executeSql
  {"sql": "DELETE Items WHERE TRUE", "transaction": {"begin": {"readWrite": {}}}, "seqno": 1}
= $writer=id
< status=200
< json:
<   metadata: rowType={}
<     transaction: id=$writer
<   stats: rowCountExact="1"
! wait 15 s
> POST /v1/$session:commit
  {"transactionId": "$writer"}
< status=409
< json:
<   error: code=409 status=ABORTED
<     details[]: @type=type.googleapis.com/google.rpc.RetryInfo retryDelay=0.002s
<     message="the transaction was aborted: it has ended, was idle for ten seconds, or is open on another node"
> POST /v1/$session:executeSql
  {"sql": "SELECT Id FROM Items"}
< status=200
< json: rows=[["1"]]
<   metadata:
<     rowType:
<       fields[]: name=Id
<         type: code=INT64
