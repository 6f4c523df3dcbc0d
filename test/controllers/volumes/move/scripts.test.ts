/** Runs the sender and the receiver of a move with the real rsync and socat, on directories. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { selfSigned } from '../../../../controllers/ingress/proxy/self-signed.ts';
import { peerName, receiverScript, senderScript } from '../../../../controllers/volumes/move/scripts.ts';
import { eventually } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';

let root: string;
let port: number;
const at = (path: string): string => join(root, path);
const inVolume = (side: string, script: string) => execa('sh', ['-euc', script], { cwd: at(`${side}/0`) });

function start(side: string, script: string, pem = 'pem') {
  const env = {
    VOLUMES: at(side),
    WORK: at(`${side}-work`),
    PEM: at(pem),
    SIGNAL: at('signal'),
    PORT: String(port),
    FAMILY: 'ip4,bind=127.0.0.1',
    PEER: `127.0.0.1:${port}`,
  };
  const child = execa('sh', ['-euc', script], { env, detached: true, reject: false });
  const kill = (): void => {
    try {
      process.kill(-child.pid!, 'SIGKILL');
    } catch {
      // The script has ended.
    }
  };
  onTestFinished(kill);
  return { child, kill };
}

async function copyUntilReady() {
  const receiver = start('target', receiverScript);
  const { child } = start('source', senderScript);
  await eventually(
    'the sender is ready',
    () => existsSync(at('source-work/ready')) || child.exitCode !== null,
  );
  const finish = async () => {
    writeFileSync(at('signal'), 'true');
    return await child;
  };
  return { receiver, finish };
}

/** Waits until the sender trusts the ctimes of the files, as it does for most files of a real volume. */
const settle = () =>
  eventually('the files are three seconds old', () => Date.now() - statSync(at('source/0')).ctimeMs > 3100);

const listing = async (side: string): Promise<string> =>
  (
    await inVolume(
      side,
      `find . -printf '%p %y %m %U:%G %l %T@\\n' | sort; find . -type f -printf '%p %n\\n' -exec cksum {} + | sort`,
    )
  ).stdout;

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'gantry-move-'));
  [port = 0] = await freePorts(1);
  for (const path of ['source/0', 'target/0', 'source-work', 'target-work'])
    mkdirSync(at(path), { recursive: true });
  writeFileSync(at('pem'), await selfSigned(Date.now(), peerName));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

it('the copy equals the source, including changes that keep size and time', async () => {
  await inVolume(
    'source',
    `mkdir a b; echo 1 > a/f; echo 2 > b/f; echo old > same; echo one > x; ln x y; echo kept > k; ln k l
     echo odd > "$(printf -- '-n\\new line')"; ln -s /etc/passwd out; mkfifo pipe; truncate -s 40M sparse
     head -c 17M /dev/urandom > large; echo gone > gone; chmod 4750 k; touch -d @1000 a/f b/f same x large; touch .`,
  );
  await settle();
  const { finish } = await copyUntilReady();
  await inVolume(
    'source',
    `echo new > same; rm y gone; echo two > y; mv a c; mv b a; mv c b; truncate -s 80M sparse
     echo changed | dd of=large bs=1 seek=99999 conv=notrunc; touch -d @1000 same y large`,
  );
  expect(await finish()).toMatchObject({ exitCode: 0, stderr: '' });
  const inSeconds = (text: string): string => text.replace(/\.\d+$/gm, '');
  expect(inSeconds(await listing('target'))).toBe(inSeconds(await listing('source')));
  expect(statSync(at('target/0/sparse')).blocks).toBeLessThan(1000);
});

it('the sender fails if the receiver is gone before the last pass', async () => {
  const { receiver, finish } = await copyUntilReady();
  receiver.kill();
  expect(await finish()).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('lost the connection'),
  });
});

it("the receiver accepts no client without the move's key", async () => {
  await copyUntilReady();
  writeFileSync(at('other'), await selfSigned(Date.now(), peerName));
  const ping = async (options: string): Promise<string> =>
    (
      await execa('socat', ['-t', '60', '-', `OPENSSL:127.0.0.1:${port},verify=0${options}`], {
        input: 'ping\n',
        reject: false,
      })
    ).stdout;
  expect([await ping(`,cert=${at('pem')}`), await ping(`,cert=${at('other')}`), await ping('')]).toEqual([
    'done',
    '',
    '',
  ]);
});
