# Tokens and permissions.

! user admin
! user ann
> POST /v1/projects/logins/instances
  authorization: Bearer the-secret-of-admin
  {"instanceId": "main", "instance": {"config": "projects/logins/instanceConfigs/emulator-config", "displayName": "Main", "nodeCount": 1}}
= $operation=name
< status=200
< json: done=true name=$operation
<   metadata: @type=type.googleapis.com/google.spanner.admin.instance.v1.CreateInstanceMetadata endTime=<time> startTime=<time>
<     instance: config=projects/logins/instanceConfigs/emulator-config createTime=<time> displayName=Main
<       name=projects/logins/instances/main nodeCount=1 processingUnits=1000 state=READY updateTime=<time>
<   response: @type=type.googleapis.com/google.spanner.admin.instance.v1.Instance
<     config=projects/logins/instanceConfigs/emulator-config createTime=<time> displayName=Main
<     name=projects/logins/instances/main nodeCount=1 processingUnits=1000 state=READY updateTime=<time>
> POST /v1/projects/logins/instances/main/databases
  authorization: Bearer the-secret-of-admin
  {"createStatement": "CREATE DATABASE shop", "extraStatements": [
  "CREATE TABLE Items (Id INT64, Stock INT64) PRIMARY KEY (Id)"]}
= $operation=name
< status=200
< json: done=true name=$operation
<   metadata: @type=type.googleapis.com/google.spanner.admin.database.v1.CreateDatabaseMetadata
<     database=projects/logins/instances/main/databases/shop
<   response: @type=type.googleapis.com/google.spanner.admin.database.v1.Database createTime=<time>
<     databaseDialect=GOOGLE_STANDARD_SQL earliestVersionTime=<time> name=projects/logins/instances/main/databases/shop
<     state=READY versionRetentionPeriod=600s
> POST /v1/projects/logins/instances/main/databases/shop/sessions
  authorization: Bearer the-secret-of-admin
= $session=name
< status=200
< json: approximateLastUseTime=<time> createTime=<time> name=$session
> POST /v1/$session:executeSql
  {"sql": "SELECT 1"}
< status=401 www-authenticate=Bearer
< json:
<   error: code=401 status=UNAUTHENTICATED
<     message="the call needs the header `authorization` with `Bearer TOKEN`, or a known client certificate"
! grant ann read data:postgresql:logins.main.shop/*
> POST /v1/projects/logins/instances/main/databases/shop/sessions
  authorization: Bearer the-secret-of-ann
= $session=name
< status=200
< json: approximateLastUseTime=<time> createTime=<time> name=$session
> POST /v1/$session:executeSql
  authorization: Bearer the-secret-of-ann
  {"sql": "SELECT COUNT(*) FROM Items"}
< status=200
< json: rows=[["0"]]
<   metadata: rowType: fields[]: type: code=INT64
> POST /v1/$session:commit
  authorization: Bearer the-secret-of-ann
  {"singleUseTransaction": {"readWrite": {}}, "mutations": [
  {"insert": {"table": "Items", "columns": ["Id"], "values": [["1"]]}}]}
< status=403
< json:
<   error: code=403 status=PERMISSION_DENIED
<     message="permission denied for table Items: User ann has no MODIFY permission on <postgresql logins.main.shop/public/Items> or any of its parents"
> DELETE /v1/projects/logins/instances/main/databases/shop
  authorization: Bearer the-secret-of-ann
< status=403
< json:
<   error: code=403 status=PERMISSION_DENIED
<     message="only a superuser may create, change or delete instances and databases"
