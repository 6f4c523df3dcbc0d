// @module-tag ci
/** Runs the scripts of data tasks, with restic and with programs that fail like restic 0.18. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import {
  backupScript,
  checkScript,
  deleteScript,
  paths,
} from '../../../../controllers/storage/backups/restic-scripts.ts';
import { useProxy } from '../../../kit/http-proxy.ts';
import { needs, program } from '../../../kit/prerequisites.ts';

const cause = 'The Access Key Id you provided does not exist in our records.';
const retryingRestic = (error: string): string => `#!/bin/sh
trap 'printf "Fatal: unable to open config file: context canceled\\nIs there a repository?\\ns3:bucket\\n" >&2; exit 130' TERM
echo 'Stat(<config/>) returned error, retrying after 1.3s: Stat: ${error}' >&2
while [ -e "$0" ]; do sleep 0.1; done
`;

/** restic 0.18 hangs in about one of ten backups to a full disk. This program always does, in `command`. */
const hangingRestic = (command: string): string => `#!/bin/sh
[ "$1" = ${command} ] || exit 0
trap 'printf "\\033[2Ksignal terminated received, cleaning up\\nFatal: canceled\\n" >&2; exit 1' TERM
echo 'Save(<data/e227fb6914>) failed: write data/e2/e227fb6914-tmp-1: no space left on device' >&2
while [ -e "$0" ]; do sleep 0.1; done
`;

/** Runs a script that must fail, and returns its result. `files` are in the task's directory, which leads the PATH. */
async function failureOf(source: string, target: string, files: Record<string, string>): Promise<string> {
  const root = mkdtempSync(join(tmpdir(), 'gantry-restic-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const directory of ['scratch', 'secret', 'volume']) mkdirSync(join(root, directory));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text, { mode: 0o755 });
  const script = source.replaceAll(paths.root, root).replaceAll('/dev/termination-log', 'result');
  const inputs = { NODE: 'n1', TARGET: target, TARGET_ID: 'id', TAGS: 'one', DESCRIPTION_TAG: 'two' };
  const env = { PATH: `${root}:${process.env['PATH']}`, ...inputs };
  const options = { env, extendEnv: false, stdio: 'ignore', timeout: 100_000, reject: false } as const;
  expect((await execa('sh', ['-euc', script], options)).exitCode).toBe(1);
  return readFileSync(join(root, 'result'), 'utf8');
}

it('a refused S3 key is reported with its cause, without waiting for the retries of restic', async () => {
  expect(await failureOf(checkScript, 's3:bucket', { restic: retryingRestic(cause) })).toContain(
    `TargetUnreachable: node n1 cannot access the backup target; restic reported: Stat: ${cause}`,
  );
});

it('a target that accepts no connections is reported without waiting for the retries of restic', async () => {
  const error = 'dial tcp 192.0.2.1:443: connect: connection refused';
  const sleep = '#!/bin/sh\nexec /bin/sleep 0.02\n';
  expect(await failureOf(checkScript, 's3:bucket', { restic: retryingRestic(error), sleep })).toContain(
    `TargetUnreachable: node n1 cannot access the backup target; restic reported: Stat: ${error}`,
  );
});

it.each([
  ['backup', backupScript],
  ['prune', deleteScript],
])('a full target is reported if restic %s hangs after a failed upload', async (command, script) => {
  expect(await failureOf(script, '/backups', { restic: hangingRestic(command) })).toMatch(
    /^TargetFull: the backup target is full; restic reported: Save.*no space left on device Fatal: canceled $/,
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
    const result = await failureOf(
      checkScript,
      `s3:http://s3.test:${(server.address() as AddressInfo).port}/bucket`,
      {
        'secret/marker-password': 'password',
        'secret/accessKeyId': 'id',
        'secret/secretAccessKey': 'key',
        'secret/sessionToken': 'temporary',
        'secret/httpProxy': `http://user:secret@${proxy.address}`,
      },
    );
    expect([...tokens]).toEqual(['temporary']);
    expect(result).toMatch(new RegExp(`^TargetUnreachable: .*${cause}`));
  },
);
