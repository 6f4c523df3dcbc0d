// @module-tag ci
/** Runs the script that checks an S3 target, with restic and with a program that fails like restic 0.18. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { checkScript, paths } from '../../../../controllers/storage/backups/restic-scripts.ts';
import { useProxy } from '../../../kit/http-proxy.ts';
import { needs, program } from '../../../kit/prerequisites.ts';

const cause = 'The Access Key Id you provided does not exist in our records.';
const retryingRestic = (error: string): string => `#!/bin/sh
trap 'printf "Fatal: unable to open config file: context canceled\\nIs there a repository?\\ns3:bucket\\n" >&2; exit 130' TERM
echo 'Stat(<config/>) returned error, retrying after 1.3s: Stat: ${error}' >&2
while [ -e "$0" ]; do sleep 0.1; done
`;

/** Runs a check that must fail, and returns its result. `files` are in the task's directory, which leads the PATH. */
async function failedCheck(target: string, files: Record<string, string>): Promise<string> {
  const root = mkdtempSync(join(tmpdir(), 'gantry-restic-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const directory of ['scratch', 'secret']) mkdirSync(join(root, directory));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text, { mode: 0o755 });
  const script = checkScript.replaceAll(paths.root, root).replaceAll('/dev/termination-log', 'result');
  const env = { PATH: `${root}:${process.env['PATH']}`, NODE: 'n1', TARGET: target, TARGET_ID: 'id' };
  const options = { env, extendEnv: false, stdio: 'ignore', timeout: 100_000, reject: false } as const;
  expect((await execa('sh', ['-euc', script], options)).exitCode).toBe(1);
  return readFileSync(join(root, 'result'), 'utf8');
}

it('a refused S3 key is reported with its cause, without waiting for the retries of restic', async () => {
  expect(await failedCheck('s3:bucket', { restic: retryingRestic(cause) })).toContain(
    `TargetUnreachable: node n1 cannot access the backup target; restic reported: Stat: ${cause}`,
  );
});

it('a target that accepts no connections is reported without waiting for the retries of restic', async () => {
  const error = 'dial tcp 192.0.2.1:443: connect: connection refused';
  const sleep = '#!/bin/sh\nexec /bin/sleep 0.02\n';
  expect(await failedCheck('s3:bucket', { restic: retryingRestic(error), sleep })).toContain(
    `TargetUnreachable: node n1 cannot access the backup target; restic reported: Stat: ${error}`,
  );
});

it(
  "restic sends the Secret's session token through the Secret's proxy",
  needs(program('restic')),
  async () => {
    const tokens = new Set<unknown>();
    const server = createServer(({ headers }, response) => {
      tokens.add(headers['x-amz-security-token']);
      response
        .writeHead(403)
        .end(`<Error><Code>InvalidAccessKeyId</Code><Message>${cause}</Message></Error>`);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const proxy = await useProxy({ login: 'user:secret' });
    const result = await failedCheck(`s3:http://s3.test:${(server.address() as AddressInfo).port}/bucket`, {
      'secret/marker-password': 'password',
      'secret/accessKeyId': 'id',
      'secret/secretAccessKey': 'key',
      'secret/sessionToken': 'temporary',
      'secret/httpProxy': `http://user:secret@${proxy.address}`,
    });
    expect([...tokens]).toEqual(['temporary']);
    expect(result).toMatch(new RegExp(`^TargetUnreachable: .*${cause}`));
  },
);
