# SeaweedFS answers /healthz even without its index, so this script lists the buckets as a client would.
echo "user = $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" |
  curl --config - -fsS --max-time 8 -o /dev/null --aws-sigv4 "aws:amz:$AWS_REGION:s3" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' http://127.0.0.1:8333/
