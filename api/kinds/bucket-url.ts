/** Validates the URL of an S3 bucket, which may end in a prefix. */

export function bucketUrlProblem(url: string): string | undefined {
  return /^https?:\/\/[^\s/@?#]+\/[^\s/?#][^\s?#]*$/.test(url) && URL.canParse(url)
    ? undefined
    : 'must name a bucket and contain no credentials, such as https://s3.example.com/bucket';
}
