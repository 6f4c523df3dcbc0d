// @module-tag ci
/** Tests the S3 log archive against a real MinIO server, if one is installed (`.ci/run` installs it). */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AwsClient } from 'aws4fetch';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BucketArchive } from '../../../../nodeagent/logs/archive/bucket-archive.ts';
import { settingsIn } from '../../../../nodeagent/logs/archive/bucket-credentials.ts';
import { parseArchiveLocation } from '../../../../nodeagent/logs/archive/open-archive.ts';
import { eventually } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { needs, program } from '../../../kit/prerequisites.ts';
import { scratchPath } from '../../../kit/scratch-path.ts';

it('the archive location is an absolute path or an s3:// URL', () => {
  expect(parseArchiveLocation('/srv/logs')).toEqual({ directory: '/srv/logs' });
  expect(parseArchiveLocation('s3://logs')).toEqual({ bucket: 'logs', prefix: '' });
  expect(parseArchiveLocation('s3://logs/cell-1/west/')).toEqual({ bucket: 'logs', prefix: 'cell-1/west' });
  for (const wrong of ['logs', 's3://', 's3://a/b?c', 'https://x/y'])
    expect(parseArchiveLocation(wrong)).toBeUndefined();
});

it('parses AWS credentials files, including a byte order mark and CRLF line endings', () => {
  const text =
    '\uFEFF[default]\r\naws_access_key_id = AKIA\r\naws_secret_access_key=a=b/c+d \r\n[other]\nregion = x\n';
  expect(settingsIn(text)).toEqual({
    aws_access_key_id: 'AKIA',
    aws_secret_access_key: 'a=b/c+d',
  });
  expect(settingsIn(text, 'other')).toEqual({ region: 'x' });
});

it('uses the default profile, or else the first one, and never mixes profiles', () => {
  const text = 'region = r\n[profile a]\nendpoint_url = e\n[b]\naws_access_key_id = k\n';
  expect(settingsIn(text)).toEqual({ region: 'r', endpoint_url: 'e' });
  expect(settingsIn(`${text}[default]\nregion = d`)).toEqual({ region: 'd' });
  expect(settingsIn(text, 'c')).toEqual({ region: 'r' });
});

describe('a bucket archive', needs(program('minio')), () => {
  const directory = scratchPath('gantry-test-bucket-');
  const credentials = join(directory, 'credentials');
  let minio: ChildProcess;
  let address: string;

  beforeAll(async () => {
    mkdirSync(directory, { mode: 0o700 });
    address = `127.0.0.1:${(await freePorts(1))[0]}`;
    mkdirSync(join(directory, 'data/logs'), { recursive: true });
    minio = spawn('minio', ['server', join(directory, 'data'), '--address', address, '--quiet'], {
      env: {
        ...process.env,
        HOME: directory,
        MINIO_ROOT_USER: 'gantry',
        MINIO_ROOT_PASSWORD: 'for-a-test',
        MINIO_BROWSER: 'off',
        MINIO_UPDATE: 'off',
      },
      stdio: 'ignore',
    });
    writeFileSync(
      credentials,
      `aws_access_key_id=gantry\naws_secret_access_key=for-a-test\nendpoint_url=http://${address}\n`,
    );
    const archive = new BucketArchive({ bucket: 'logs', prefix: '' }, { file: credentials });
    await eventually('it answers', () =>
      archive.list('a/').then(
        () => true,
        () => false,
      ),
    );
  });
  afterAll(async () => {
    const ended = new Promise((resolve) => minio.once('exit', resolve));
    minio.kill();
    await ended;
    rmSync(directory, { recursive: true });
  });

  it('lists stored objects in order, even when the listing is paginated', async () => {
    const archive = new BucketArchive({ bucket: 'logs', prefix: 'cell-1' }, { file: credentials }, 5);
    const names = Array.from({ length: 12 }, (_, index) => `a/web-0-0/${10 + index}-1.log.gz`);
    for (const name of names) await archive.put(name, Buffer.from(name));
    await archive.put('b/other', Buffer.alloc(0));
    expect(await archive.list('a/')).toEqual(names);
    expect(await archive.list('none/')).toEqual([]);
    expect((await archive.get(names[7] ?? '')).toString()).toBe(names[7]);
  });

  it('works with the temporary keys of a named profile', async () => {
    const sts = new AwsClient({
      accessKeyId: 'gantry',
      secretAccessKey: 'for-a-test',
      service: 'sts',
      region: 'us-east-1',
    });
    const response = await sts.fetch(`http://${address}/`, {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: 'Action=AssumeRole&Version=2011-06-15&DurationSeconds=900',
    });
    const xml = await response.text();
    const field = (name: string) => new RegExp(`<${name}>([^<]+)`).exec(xml)?.[1];
    const file = join(directory, 'temporary');
    writeFileSync(
      file,
      `endpoint_url=http://${address}\n[default]\naws_access_key_id=wrong\n[logs]\naws_access_key_id=${field('AccessKeyId')}\naws_secret_access_key=${field('SecretAccessKey')}\naws_session_token=${field('SessionToken')}\n`,
    );
    const archive = new BucketArchive({ bucket: 'logs', prefix: 'temporary' }, { file, profile: 'logs' });
    await archive.put('a', Buffer.from('a'));
    expect(await archive.list('')).toEqual(['a']);
  });

  it('reports a missing bucket and missing credentials', async () => {
    const missing = new BucketArchive({ bucket: 'missing', prefix: '' }, { file: credentials });
    await expect(missing.list('a/')).rejects.toThrow('NoSuchBucket');
    const none = new BucketArchive({ bucket: 'logs', prefix: '' }, {});
    await expect(none.list('a/')).rejects.toThrow('--log-archive-credentials must be a file');
  });
});
