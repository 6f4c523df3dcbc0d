/** Reads the keys, region and endpoint of an S3 log archive from an AWS-style credentials file. */
import { readFile } from 'node:fs/promises';
import { ApiError } from '../../../api/meta/api-error.ts';

export interface CredentialsSource {
  file?: string | undefined;
  /** The section of the file to use. Defaults to `default`, or to the first section if there is none of that name. */
  profile?: string | undefined;
}

export interface BucketCredentials {
  accessKeyId: string;
  secretAccessKey: string;
  /** Set for temporary keys. */
  sessionToken?: string;
  region: string;
  endpoint: string;
}

/** Throws ApiError BadRequest if the profile has no keys. */
export async function readBucketCredentials({
  file,
  profile,
}: CredentialsSource): Promise<BucketCredentials> {
  const settings = settingsIn(file ? await readFile(file, 'utf8') : '', profile);
  const { aws_access_key_id: accessKeyId, aws_secret_access_key: secretAccessKey } = settings;
  const { aws_session_token: sessionToken, region = 'us-east-1' } = settings;
  const { endpoint_url: endpoint = `https://s3.${region}.amazonaws.com` } = settings;
  if (!accessKeyId || !secretAccessKey)
    throw new ApiError(
      'BadRequest',
      `${file ?? '--log-archive-credentials'} must be a file that contains aws_access_key_id and aws_secret_access_key${profile === undefined ? '' : ` in the profile [${profile}]`}`,
    );
  return {
    accessKeyId,
    secretAccessKey,
    ...(sessionToken ? { sessionToken } : {}),
    region,
    endpoint: endpoint.replace(/\/+$/, ''),
  };
}

/**
 * Returns the `name = value` lines of one profile. Lines before the first section belong to every profile.
 * The first value of each name wins.
 */
export function settingsIn(text: string, profile?: string): Record<string, string> {
  const common: Record<string, string> = {};
  const profiles = new Map<string, Record<string, string>>();
  let current = common;
  for (const line of text.replace(/^\uFEFF/, '').split(/\r?\n/)) {
    const section = /^\s*\[(?:profile\s)?([^\]]*)\]/.exec(line)?.[1]?.trim();
    if (section !== undefined) {
      current = profiles.get(section) ?? {};
      profiles.set(section, current);
    }
    const [, name, value] = /^\s*([a-z_]+)\s*=\s*(.*?)\s*$/i.exec(line) ?? [];
    if (name !== undefined && value !== undefined) current[name.toLowerCase()] ??= value;
  }
  const [first] = profiles.values();
  return {
    ...common,
    ...(profile === undefined ? (profiles.get('default') ?? first) : profiles.get(profile)),
  };
}
