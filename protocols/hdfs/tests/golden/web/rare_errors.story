# An upload to a full disk may be repeated later.

> PUT /webhdfs/v1/full/file?op=CREATE&user.name=ann
= $upload=location
< status=307 location=$upload
! fill disk
> PUT $upload
  $(1000000 x)
< status=403
< json:
<   RemoteException: exception=RetriableException javaClassName=org.apache.hadoop.ipc.RetriableException
<     message="the disk of a node has no space for more objects"
