// @module-tag ci
/** Runs the sender and the receiver of a move with the real rsync and socat, on directories. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { selfSigned } from '../../../../../controllers/networking/ingress/proxy/self-signed.ts';
import {
  peerName,
  receiverScript,
  senderScript,
} from '../../../../../controllers/storage/volumes/move/scripts.ts';
import { eventually } from '../../../../kit/eventually.ts';
import { freePorts } from '../../../../kit/free-port.ts';

let root: string;
let port: number;
const at = (path: string): string => join(root, path);
const inVolume = (side: string, script: string) => execa('sh', ['-euc', script], { cwd: at(`${side}/0`) });

function start(side: string, script: string, blockCopy: string) {
  const env = {
    VOLUMES: at(side),
    WORK: at(`${side}-work`),
    PEM: at('pem'),
    GANTRY_BLOCK_COPY: blockCopy,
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

async function copyUntilReady(blockCopy = `'${process.execPath}' '${at('blocks.cjs')}'`) {
  const receiver = start('target', receiverScript, blockCopy);
  const { child } = start('source', senderScript, blockCopy);
  await eventually(
    'the sender is ready',
    () => existsSync(at('source-work/ready')) || child.nodeChildProcess.exitCode !== null,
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
  const entryPoints = [
    join(import.meta.dirname, '../../../../../controllers/storage/volumes/move/blocks/main.ts'),
  ];
  await build({ entryPoints, outfile: at('blocks.cjs'), bundle: true, platform: 'node' });
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const inSeconds = (text: string): string => text.replace(/\.\d+$/gm, '');

it('the copy equals the source, including changes that keep size and time', async () => {
  await inVolume(
    'source',
    `mkdir a b; echo 1 > a/f; echo 2 > b/f; echo old > same; echo one > x; ln x y; echo kept > k; ln k l
     echo odd > "$(printf -- '-n\\new line')"; ln -s /etc/passwd out; mkfifo pipe; truncate -s 40M sparse
     head -c 2100000 /dev/urandom > large; for name in grows shrinks pair "$(printf 'big\\377')"; do cp large "$name"; done
     ln pair twin; mkdir ../../outside; cp large ../../outside/file; ln -s ../../outside escape; echo old > epoch
     echo gone > gone; chmod 4750 k large; touch -d @1000 a/f b/f same x large; touch -d @1 epoch; touch .`,
  );
  const outside = readFileSync(at('outside/file'));
  await settle();
  const { finish } = await copyUntilReady();
  await inVolume(
    'source',
    `echo new > same; rm y gone; echo two > y; mv a c; mv b a; mv c b; truncate -s 80M sparse
     rm twin escape; cp pair twin; mkdir escape; cp large escape/file; echo new > epoch; touch -d @1 epoch
     for name in large twin escape/file big*; do echo changed | dd of="$name" bs=1 seek=99999 conv=notrunc; done
     truncate -s 5M grows; echo end >> grows; truncate -s 9M grows; truncate -s 1500000 shrinks
     touch -d @1000 same y large`,
  );
  expect(await finish()).toMatchObject({ exitCode: 0, stderr: '' });
  expect(inSeconds(await listing('target'))).toBe(inSeconds(await listing('source')));
  expect(readFileSync(at('source-work/patched'), 'latin1')).toBe(
    '0/big\xff\0' + '0/grows\0' + '0/large\0' + '0/shrinks\0',
  );
  expect(statSync(at('target/0/sparse')).blocks).toBeLessThan(1000);
  expect(statSync(at('target/0/grows')).blocks * 512).toBeLessThan(6 * 2 ** 20);
  expect(readFileSync(at('outside/file')).equals(outside)).toBe(true);
});

it('files whose end is overwritten with zeros are copied', async () => {
  await inVolume('source', 'seq 9000 > small; seq 400000 > large; truncate -s 9M sparse; seq 9000 >> sparse');
  const { finish } = await copyUntilReady();
  await inVolume('source', 'truncate -s -5000 *; truncate -s +5000 *');
  expect(await finish()).toMatchObject({ exitCode: 0, stderr: '' });
  expect(inSeconds(await listing('target'))).toBe(inSeconds(await listing('source')));
});

it('a large file that changes during every pass is copied', async () => {
  await inVolume('source', `head -c 3M /dev/urandom > 'a[1]*'; echo small > a1`);
  const writer = inVolume(
    'source',
    `until [ -e ../../stop ]; do head -c 9000 /dev/urandom >> 'a[1]*'; chmod 640 a*; sleep 0.02; done`,
  );
  const { finish } = await copyUntilReady().finally(() => writeFileSync(at('stop'), ''));
  await writer;
  expect(await finish()).toMatchObject({ exitCode: 0, stderr: '' });
  expect(inSeconds(await listing('target'))).toBe(inSeconds(await listing('source')));
});

it('rsync copies the large files if the block copy stops midway', async () => {
  const fill = 'for name in a b; do head -c 2M /dev/urandom > $name; done; touch -d @1000 a b';
  await inVolume('source', fill);
  writeFileSync(at('cut'), `'${process.execPath}' '${at('blocks.cjs')}' "$@" | head -c 3M`);
  const { finish } = await copyUntilReady(`sh '${at('cut')}'`);
  await inVolume('source', fill);
  expect(await finish()).toMatchObject({ exitCode: 0, stderr: '' });
  expect(inSeconds(await listing('target'))).toBe(inSeconds(await listing('source')));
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
