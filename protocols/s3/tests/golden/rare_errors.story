# Errors that the other transcripts do not show.

# Outside the first region, a bucket cannot be created twice.
> PUT /shop
  <CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>
< status=200 content-length=0 location=/shop
> PUT /shop
  <CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>
< status=409 content-type=application/xml
< Error: Code=BucketAlreadyOwnedByYou BucketName=shop
<   Message="A bucket with this name exists already."

# A form with the policy `{}`, and one with more than 20 KiB of fields.
> POST /shop
  content-type: multipart/form-data; boundary=B
  --B\nContent-Disposition: form-data; name="key"\n\na\n
  --B\nContent-Disposition: form-data; name="policy"\n\ne30=\n
  --B\nContent-Disposition: form-data; name="AWSAccessKeyId"\n\nany\n
  --B\nContent-Disposition: form-data; name="signature"\n\nany\n
  --B\nContent-Disposition: form-data; name="file"\n\nhello\n
  --B--\n
< status=400 content-type=application/xml
< Error: Code=InvalidPolicyDocument BucketName=shop
<   Message="Invalid Policy: it needs an expiration and valid conditions."
> POST /shop
  content-type: multipart/form-data; boundary=B
  --B\nContent-Disposition: form-data; name="key"\n\na\n
  --B\nContent-Disposition: form-data; name="x-ignore-long"\n\n$(21000 x)\n
  --B\nContent-Disposition: form-data; name="file"\n\nhello\n
  --B--\n
< status=400 content-type=application/xml
< Error: Code=MaxPostPreDataLengthExceededError BucketName=shop
<   Message="Your POST request fields preceding the upload file were too large."
