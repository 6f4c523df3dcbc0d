/** Tests the S3 log archive against a real MinIO server, if one is installed (`.ci/run` installs it). */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BucketArchive, settingsIn } from '../../../../nodeagent/logs/archive/bucket-archive.ts';
import { parseArchiveLocation } from '../../../../nodeagent/logs/archive/open-archive.ts';
import { eventually } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { needs, program } from '../../../kit/prerequisites.ts';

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
    region: 'x',
  });
});

describe('a bucket archive', needs(program('minio')), () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-test-bucket-'));
  const credentials = join(directory, 'credentials');
  let minio: ChildProcess;

  beforeAll(async () => {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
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
    const archive = new BucketArchive({ bucket: 'logs', prefix: '' }, credentials);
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
    const archive = new BucketArchive({ bucket: 'logs', prefix: 'cell-1' }, credentials, 5);
    const names = Array.from({ length: 12 }, (_, index) => `a/web-0-0/${10 + index}-1.log.gz`);
    for (const name of names) await archive.put(name, Buffer.from(name));
    await archive.put('b/other', Buffer.alloc(0));
    expect(await archive.list('a/')).toEqual(names);
    expect(await archive.list('none/')).toEqual([]);
    expect((await archive.get(names[7] ?? '')).toString()).toBe(names[7]);
  });

  it('reports a missing bucket and missing credentials', async () => {
    const missing = new BucketArchive({ bucket: 'missing', prefix: '' }, credentials);
    await expect(missing.list('a/')).rejects.toThrow('NoSuchBucket');
    const none = new BucketArchive({ bucket: 'logs', prefix: '' }, undefined);
    await expect(none.list('a/')).rejects.toThrow('--log-archive-credentials must be a file');
  });
});
