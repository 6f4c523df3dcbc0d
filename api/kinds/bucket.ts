/** The fields that locate an S3 bucket, and their validation. */
import { optional, text } from './shapes.ts';

export const bucketFields = {
  url: text('The URL of the bucket, with an optional prefix, such as https://s3.example.com/bucket/prefix.', {
    maxLength: 1024,
  }),
  region: optional(text('The region of the bucket, if the service requires one.', { maxLength: 64 })),
};

export function bucketUrlProblem(url: string): string | undefined {
  return /^https?:\/\/[^\s/@?#]+\/[^\s/?#][^\s?#]*$/.test(url) && URL.canParse(url)
    ? undefined
    : 'must name a bucket and contain no credentials, such as https://s3.example.com/bucket';
}
