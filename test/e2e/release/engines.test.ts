// @module-tag release
/** The programs that deploy an Application, from the release archive and in a root that has no others. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { needs, root } from '../../kit/prerequisites.ts';
import { testAuthority } from '../../kit/test-authority.ts';
import { archiveName, releaseArtifacts } from './artifacts.ts';

describe('the engines of the archive', needs(root), () => {
  let scratch: string;
  let archive: string;

  /** Runs a script in the root, which has the C library, busybox and the engines. */
  async function run(script: string): Promise<string> {
    const enter =
      'mount --bind /dev "$0/dev"; mount -t proc proc "$0/proc"; exec chroot "$0" /bin/sh -ec "$1"';
    const path = 'export HOME=/tmp PATH=/bin:/dist/engines/bin:/dist/engines/fallback; cd /tmp';
    return (await execa('unshare', ['--mount', 'sh', '-ec', enter, scratch, `${path}\n${script}`])).stdout;
  }

  beforeAll(async () => {
    archive = join(await releaseArtifacts(), archiveName);
    scratch = mkdtempSync(join(tmpdir(), 'gantry-test-engines-'));
    const script = `tar -xzf "$0" --strip-components=1 --wildcards '*/dist/engines'
mkdir bin dev etc proc tmp
echo root:x:0:0::/tmp:/bin/sh > etc/passwd
for name in $(busybox --list); do ln -s ../dist/engines/bin/busybox bin/$name; done
cp -L --parents /lib64/ld-linux-x86-64.so.2 /lib/x86_64-linux-gnu/lib[cm].so.6 .
for name in dl.so.2 pthread.so.0 resolv.so.2 rt.so.1; do cp -L --parents /lib/x86_64-linux-gnu/lib$name .; done`;
    await execa('sh', ['-ec', script, archive], { cwd: scratch });
  }, 1_800_000);
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  it('fit into 250 MB', () => {
    expect(statSync(archive).size).toBeLessThan(250e6);
  });

  it('clone a repository over HTTPS and from a path, and start ssh', async () => {
    await run(`git init -q -b main origin; cd origin; echo hello > file; git add file
git -c user.name=a -c user.email=a@example.com commit -qm first`);
    const { authority, serving } = await testAuthority();
    writeFileSync(join(scratch, 'tmp/ca.crt'), authority.certPem);
    const server = createServer({ cert: serving.certPem, key: serving.keyPem }, async (request, response) => {
      const [PATH_INFO, QUERY_STRING = ''] = request.url!.split('?');
      const { stdout } = await execa('git', ['http-backend'], {
        input: request,
        encoding: 'latin1',
        stripFinalNewline: false,
        env: {
          GIT_PROJECT_ROOT: join(scratch, 'tmp'),
          GIT_HTTP_EXPORT_ALL: '1',
          REQUEST_METHOD: request.method,
          CONTENT_TYPE: request.headers['content-type'],
          PATH_INFO,
          QUERY_STRING,
        },
      });
      const end = stdout.indexOf('\r\n\r\n');
      response.setHeader('content-type', /content-type: (.*)/i.exec(stdout)![1]!);
      response.end(stdout.slice(end + 4), 'latin1');
    }).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/origin`;
    const script = `GIT_SSL_CAINFO=/tmp/ca.crt git clone -q --depth 1 ${url} secure 2>&1
git -C secure submodule update --init 2>&1
git clone -q file:///tmp/origin local 2>&1
cat secure/file local/file
ssh -G git@example.com | grep '^user '`;
    expect(await run(script)).toBe('hello\nhello\nuser git');
  });

  it('render a chart and a Kustomization', async () => {
    mkdirSync(join(scratch, 'tmp/overlay'));
    writeFileSync(
      join(scratch, 'tmp/overlay/kustomization.yaml'),
      'configMapGenerator: [{name: shop, literals: [a=b]}]\n',
    );
    expect(await run('helm create chart; helm template shop chart')).toContain('kind: Deployment');
    expect(await run('kustomize build overlay')).toContain('kind: ConfigMap');
    expect(await run('sops --version --disable-version-check')).toMatch(/^sops 3\./);
  });
});
