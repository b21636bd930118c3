# With users, a client must log in, and a block needs its token.

! user ann
> getFileInfo src=/
< status=2 exception=org.apache.hadoop.security.AccessControlException detail=15
< message="Holdfast accepts neither SIMPLE nor Kerberos here. Available:[TOKEN]. Write a token with `holdfast user hadoop-token`, and put its path into HADOOP_TOKEN_FILE_LOCATION"
> readBlock ipAddr=127.0.0.1 xferPort=8020 b={poolId=p blockId=1 generationStamp=1} blockToken={} from=0 length=1
< status=5
< message="The block token is not valid for this operation, or has expired"
