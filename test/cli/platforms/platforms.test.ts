// @module-tag release
/** The `gantry` command and the SDK on simulated macOS and Windows machines, against a real API server. */
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { Job, Upload } from '../../../api/kinds/resources.ts';
import { commandTable } from '../../../cli/command-table.ts';
import { readTar } from '../../../lib/archive/tar-reader.ts';
import { type TestAuthority, testAuthority } from '../../kit/test-authority.ts';
import { logInAs, startTokenProvider, type TokenProvider } from '../../kit/token-provider.ts';
import { type Cluster, startCluster } from './cluster.ts';
import { buildCommands, clientCases, projectFiles, utf16 } from './command-cases.ts';
import { Machine } from './machine.ts';
import { type Bundle, bundle, type CommandOptions, Program } from './program.ts';

let cli: Bundle;
let sdk: Bundle;
let authority: TestAuthority;
let provider: TokenProvider;

beforeAll(async () => {
  [cli, sdk, authority, provider] = await Promise.all([
    bundle('cli/main.ts'),
    bundle('client/index.ts'),
    testAuthority(),
    startTokenProvider(),
  ]);
});
afterAll(() => provider.stop());

describe.each(['win32', 'darwin'] as const)('on %s', (platform) => {
  const isWindows = platform === 'win32';
  let machine: Machine;
  let program: Program;
  let cluster: Cluster;
  const gantry = (words: string | string[], options: CommandOptions = {}) =>
    program.run(typeof words === 'string' ? words.trim().split(' ') : words, options);
  /** Returns a path as the machine's users write it. */
  const native = (path: string): string => path.replaceAll('/', machine.path.sep);
  const withUser = (user: object): string =>
    JSON.stringify({ ...cluster.kubeconfig, users: [{ name: cluster.kubeconfig.users[0]?.name, user }] });

  beforeAll(async () => {
    machine = new Machine(platform);
    program = new Program(cli, machine);
    cluster = await startCluster(authority, provider);
    machine.write({ ...projectFiles, '../.kube/config': utf16(JSON.stringify(cluster.kubeconfig)) });
  });
  afterEach(() => expect(machine.faults.splice(0)).toEqual([]));
  afterAll(async () => {
    await cluster.stop();
    machine.remove();
  });

  it.each(Object.entries(clientCases))('gantry %s runs', async (name, [words, output, keepsRunning]) => {
    const { out, err } = await gantry(`${name} ${words}`, {
      onOutput: (text, interrupt) => keepsRunning && text.match(output) && interrupt(),
    });
    expect(out + err).toMatch(output);
  });

  it('commands that need another system are refused before they do anything', async () => {
    const refused = commandTable.filter(({ requires }) => requires === 'Linux' || (requires && isWindows));
    for (const { name, requires, arguments: args = '' } of refused)
      expect(await gantry(`${name} ${args}`)).toEqual({
        code: 1,
        out: '',
        err: expect.stringContaining(`error: 'gantry ${name}' needs ${requires};`),
      });
    for (const words of buildCommands)
      expect((await gantry(words, { env: { GANTRY_BUILDER: 'local' } })).err).toContain('builds need Linux');
  });

  it('KUBECONFIG lists absolute paths, and a change survives a file that is briefly open', async () => {
    machine.write({ first: utf16('current-context: none\n') });
    const KUBECONFIG = ['first', '../.kube/config']
      .map((each) => machine.path.resolve(each))
      .join(machine.path.delimiter);
    machine.busyRenames = 2;
    expect(await gantry('config use-context office', { env: { KUBECONFIG } })).toMatchObject({ code: 0 });
    expect(machine.read('first')).toBe('current-context: office\n');
  });

  it('login saves tokens that credential prints', async () => {
    machine.write({ login: withUser({}) });
    const onOutput = (text: string): void => {
      const address = /https:\S+/.exec(text)?.[0];
      if (address) void logInAs('anna', { address, ca: provider.ca });
    };
    expect(await gantry('login --kubeconfig login', { onOutput })).toMatchObject({ code: 0 });
    const { args } = parseAllDocuments(machine.read('login'))[0]!.toJS().users.at(-1).user.exec;
    expect((await gantry(args)).out).toContain('"token":"ey');
  });

  if (isWindows)
    it('a credential plugin is a batch file in the PATH, never in the current directory', async () => {
      const apiVersion = 'client.authentication.k8s.io/v1';
      const exec = { apiVersion, command: 'sso', interactiveMode: 'Never', installHint: 'get it from IT' };
      const status = {
        clientCertificateData: authority.admin.certPem,
        clientKeyData: authority.admin.keyPem,
      };
      machine.write({ plugin: withUser({ exec }), 'sso.cmd': '', 'C:/tools/sso.cmd': '' });
      expect((await gantry('get jobs --kubeconfig plugin')).err).toContain('not installed. get it from IT');
      machine.programOutput = JSON.stringify({ apiVersion, kind: 'ExecCredential', status });
      const { out } = await gantry('get jobs --kubeconfig plugin', {
        env: { PATH: 'C:\\Windows;C:\\tools' },
      });
      machine.programOutput = undefined;
      expect(out).toContain('web');
      expect(machine.started).toEqual([expect.stringMatching(/^cmd\.exe .*\/c "C:\\tools\\sso\.cmd"$/)]);
    });

  it('cp uploads a directory with the names and modes of Linux', async () => {
    machine.write({ 'site/css/main.css': 'a' });
    machine.write({ 'site/start': '#!/bin/sh\n' }, 0o755);
    symlinkSync('css/main.css', machine.realPath('site/link'));
    const source = machine.path.resolve('site').replace(/^C:/, 'c:');
    expect(await gantry(['cp', source, 'web-0-0:.'])).toMatchObject({ code: 0 });
    const copy = (name: string): string => join(cluster.taskDirectory, 'site', name);
    const modes = ['css', 'css/main.css', 'start'].map((name) => statSync(copy(name)).mode & 0o777);
    expect(modes).toEqual([0o755, 0o644, 0o755]);
    expect(readlinkSync(copy('link'))).toBe('css/main.css');
  });

  it('cp downloads only what the file system can hold, and only into the destination', async () => {
    const odd = ['..\\..\\outside', 'C:evil', 'a:stream', 'nul.txt', 'dot.', 'what?'];
    mkdirSync(join(cluster.taskDirectory, 'out/sub'), { recursive: true });
    for (const name of [...odd, 'sub/plain']) writeFileSync(join(cluster.taskDirectory, 'out', name), name);
    symlinkSync('sub/plain', join(cluster.taskDirectory, 'out/link'));
    const { code, err } = await gantry(['cp', 'web-0-0:out', machine.path.resolve('got')]);
    expect(code).toBe(0);
    expect(readdirSync(machine.realPath('got')).sort()).toEqual(
      isWindows ? ['sub'] : [...odd, 'link', 'sub'].sort(),
    );
    expect(err.match(/^skipped /gm) ?? []).toHaveLength(isWindows ? odd.length + 1 : 0);
    expect(machine.read('got/sub/plain')).toBe('sub/plain');
  });

  it('cp does not overwrite a file with one whose name differs only in case', async () => {
    mkdirSync(join(cluster.taskDirectory, 'cased'));
    for (const name of ['Makefile', 'makefile'])
      writeFileSync(join(cluster.taskDirectory, 'cased', name), name);
    // The simulated disk tells the names apart. As on a real one, each name must find a file once the other exists.
    machine.write({ 'cased/Makefile': '', 'cased/makefile': '' });
    expect((await gantry('cp web-0-0:cased .')).err).toMatch(
      /^skipped .*because this file system ignores case\n$/,
    );
  });

  it('run uploads a project and mounts claims with the paths of Linux', async () => {
    machine.write({
      'ml/.gitignore': utf16('/data/*.ENV\n'),
      'ml/data/keys.env': 'a',
      'ml/data/set.csv': 'b',
    });
    machine.write({ 'ml/bin/train': '#!/bin/sh\n' }, 0o755);
    const claim =
      'kind: PersistentVolumeClaim\napiVersion: v1\nmetadata: {name: models}\nspec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n';
    expect(await gantry('apply -f -', { stdin: claim.replaceAll('\n', '\r\n') })).toMatchObject({ code: 0 });
    const words = `run --upload ${native('./ml')} --job-name train --volume models:out --detach --`;
    expect(await gantry(`${words} bin/train`)).toMatchObject({ code: 0 });
    const { spec } = (await cluster.client.get(Job, { namespace: 'default', name: 'train' })).spec.template;
    expect(spec.containers[0]?.volumeMounts?.map(({ mountPath }) => mountPath)).toEqual([
      '/work',
      '/work/out',
    ]);
    const { data = '' } = await cluster.client.get(Upload, {
      namespace: 'default',
      name: spec.volumes![0]!.upload!.name,
    });
    const files: Record<string, number> = {};
    for await (const { path, type, mode } of readTar(
      Readable.from([gunzipSync(Buffer.from(data, 'base64'))]),
    ))
      if (type === 'file') files[path] = mode;
    expect(files).toEqual({ '.gitignore': 0o644, 'bin/train': 0o755, 'data/set.csv': 0o644 });
    if (isWindows)
      expect((await gantry(`${words} .\\bin\\train`)).err).toContain('uploaded copy at ./bin/train');
  });

  it('run tells the null device from input, and keeps input in a temporary file that has no name', async () => {
    const [none, file] = [openSync(devNull, 'r'), openSync(machine.realPath('shop.tar'), 'r')];
    onTestFinished(() => [none, file].forEach(closeSync));
    expect((await gantry('run --no-upload --detach -- ls', { stdinFd: none })).err).not.toContain(
      'standard input',
    );
    const { err } = await gantry('run --no-upload -- cat', {
      stdin: 'data',
      stdinFd: file,
      onOutput: (text, interrupt) => text.includes('Ctrl-C') && interrupt(),
    });
    expect(err).toMatch(/job\/cat-\w+ cancelled/);
    expect(readdirSync(machine.realPath('../tmp'))).toEqual([]);
  });

  it('Compose bind mounts take local paths, and keep the paths of nodes', async () => {
    const absolute = machine.path.resolve('store/app.conf');
    const volumes = [
      `${native('./conf')}:/etc/app:ro`,
      `${absolute}:/app.conf:ro`,
      '/var/log:/logs:ro',
      'v:/data:ro',
    ];
    machine.write({
      'store/compose.yaml': JSON.stringify({
        services: { app: { image: 'shop:1', volumes } },
        volumes: { v: {} },
      }),
      'store/conf/sites/a.conf': 'nested',
      'store/app.conf': 'single',
    });
    const { code, out } = await gantry('convert -f store');
    expect(code).toBe(0);
    for (const text of ['nested', 'single', 'path: sites/a.conf', 'path: /var/log', 'claimName: v'])
      expect(out).toContain(text);
    expect(out).not.toContain('\\');
  });

  it('the SDK finds the kubeconfig and reads from the cluster', async () => {
    const { connect, loadClusterConfig, Job } = new Program<typeof import('../../../client/index.ts')>(
      sdk,
      machine,
    ).exports;
    const client = connect(await loadClusterConfig());
    expect((await client.get(Job, { namespace: 'default', name: 'web' })).spec.replicas).toBe(1);
    client.close();
  });
});
