# Tokens and permissions in WebHDFS.

! user admin
! user ann
! grant ann read data:objects:shop/*
> PUT /webhdfs/v1/shop/a?op=MKDIRS
  authorization: Bearer the-secret-of-admin
< status=200
< json: boolean=true
> GET /webhdfs/v1/shop/a?op=LISTSTATUS
  authorization: Bearer the-secret-of-ann
< status=200
< json: FileStatuses: FileStatus=[]
> DELETE /webhdfs/v1/shop/a?op=DELETE
  authorization: Bearer the-secret-of-ann
< status=403
< json:
<   RemoteException: exception=AccessControlException javaClassName=org.apache.hadoop.security.AccessControlException
<     message="User ann has no MODIFY permission on <objects shop/a> or any of its parents"
> GET /webhdfs/v1/shop/a?op=LISTSTATUS&user.name=admin
< status=401 www-authenticate="Basic realm=\"holdfast\""
< json:
<   RemoteException: exception=SecurityException javaClassName=java.lang.SecurityException
<     message="Log in with a password (Basic), a token (Bearer), or a delegation token. Holdfast does not support Kerberos"
> GET /webhdfs/v1/shop/a?op=LISTSTATUS&delegation=nonsense
< status=403
< json:
<   RemoteException: exception=InvalidToken javaClassName=org.apache.hadoop.security.token.SecretManager$InvalidToken
<     message="The delegation token is wrong, has expired, or was replaced"
