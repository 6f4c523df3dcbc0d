// @module-tag ci
/** Tests repositories with files of the real sops, against a real Git server. */
import { once } from 'node:events';
import { mkdtemp, symlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { execa } from 'execa';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { previewNameAnnotation } from '../../../api/kinds/applications/application-names.ts';
import { ClusterRoleBinding, ConfigMap, Secret } from '../../../api/kinds/resources.ts';
import { runSops, sopsParts } from '../../../operations/apps/render/sops.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { list, object, settings } from './app-objects.ts';
import { type HelmRig, helmRig } from './helm-rig.ts';

let rig: HelmRig;
let own: string;
const otherIdentity = await generateX25519Identity();
const other = await identityToRecipient(otherIdentity);
beforeEach(async () => {
  rig = await helmRig();
  own = (await rig.gantry('app key')).out.trim();
});
afterEach(() => rig.stop());

async function encrypt(name: string, content: string, recipient = own, ...flags: string[]): Promise<string> {
  const cwd = await mkdtemp(join(rig.server.directory, 'sops-'));
  await writeFile(join(cwd, name), content);
  return `${(await execa('sops', ['--encrypt', '--age', recipient, ...flags, name], { cwd })).stdout}\n`;
}
const onlyData = '--encrypted-regex=^(data|stringData|spec)$';
const secret = (name: string, password: string) =>
  `apiVersion: v1\nkind: Secret\nmetadata:\n  name: ${name}\nstringData:\n  password: ${password}\n`;
const key = (name: string) => ({ namespace: 'default', name });
const stored = async (name: string) =>
  Object.fromEntries(
    Object.entries((await rig.client.get(Secret, key(name))).data ?? {}).map(([field, value]) => [
      field,
      atob(value),
    ]),
  );
async function release(files: Parameters<HelmRig['git']['push']>[0], flags?: string) {
  await rig.git.push(files);
  if (flags !== undefined) await rig.create(flags);
  const { phase, message = '', warnings = [] } = (await rig.run()).releases!.at(-1)!;
  return { outcome: `${phase} ${message}`.trim(), warnings };
}
const chart = {
  'chart/Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0\n',
  'chart/templates/db.yaml': secret('db', '{{ .Values.password | quote }}'),
};

describe('SOPS', needs(program('sops')), () => {
  test('a release warns of an encrypted value that viewers can read in an object', async () => {
    const compose = (url: string) =>
      `services: {api: {image: shop:1, env_file: db.env, environment: {DB: "${url}"}}}`;
    const files = {
      'compose.yaml': compose(`postgres://shop:\${PASSWORD}@db/shop`),
      '.env': await encrypt('a.env', 'PASSWORD=correct-horse\nHOST_unencrypted=db.example.com\n'),
      'db.env': await encrypt('db.env', 'TOKEN=battery-staple\n'),
    };
    expect((await release(files, '')).warnings).toEqual([
      'viewers can read a value of .env in Job api; if it is secret, pass it in a Secret',
    ]);
    expect(await release({ 'compose.yaml': compose(`\${HOST_unencrypted}`) })).toEqual({
      outcome: 'Succeeded',
      warnings: [],
    });
  });

  test('manifests are decrypted, also if they were concatenated or their plain fields were edited', async () => {
    const first = await encrypt('a.yaml', secret('first', 'one'), own, onlyData);
    const files = {
      'app/all.yaml': [
        first.replace('name: first', 'name: edited'),
        secret('plain', 'two'),
        await encrypt('b.yaml', `${secret('whole', 'three')}---\n${secret('next', 'four')}`),
      ].join('---\n'),
      'app/one.json': await encrypt(
        'c.json',
        JSON.stringify(object('v1', 'Secret', 'json', { stringData: { password: 'five' } })),
      ),
      'app/values.yaml': await encrypt('d.yaml', 'password: six\n', other),
      'staging/db.yaml': await encrypt('e.yaml', secret('db', 'seven'), other),
    };
    expect((await release(files, '--path app')).outcome).toBe('Succeeded');
    const secrets = await Promise.all(['edited', 'plain', 'whole', 'next', 'json'].map(stored));
    expect(secrets.map(({ password }) => password)).toEqual(['one', 'two', 'three', 'four', 'five']);

    const foreign = await release({ 'app/db.yaml': files['staging/db.yaml'] });
    expect(foreign.outcome).toMatch(
      /^Rejected cannot decrypt app\/db\.yaml: .*other keys.* 'gantry app key' prints/,
    );
    const moved = await release({ 'app/db.yaml': first.replace('password:', 'token:') });
    expect(moved.outcome).toMatch(/^Rejected cannot decrypt app\/db\.yaml: sops/);
    const stripped = await release({ 'app/db.yaml': first.replace(/^sops:.*/ms, '') });
    expect(stripped.outcome).toMatch(
      /^Rejected app\/db\.yaml: Secret first would get a value that SOPS has encrypted/,
    );
  });

  test(
    'a values file is decrypted, and its ciphertext is never a value',
    needs(program('helm')),
    async () => {
      const files = { ...chart, 'secrets.yaml': await encrypt('a.yaml', 'password: correct-horse\n') };
      expect((await release(files, '--path chart --path secrets.yaml')).outcome).toBe('Succeeded');
      const foreign = await release({ 'secrets.yaml': await encrypt('a.yaml', 'password: other\n', other) });
      expect(foreign.outcome).toMatch(/^Rejected cannot decrypt secrets\.yaml/);
      expect(await stored('db')).toEqual({ password: 'correct-horse' });
    },
  );

  test(
    "Kustomize gets its inputs decrypted, except a ConfigMap's files",
    needs(program('kustomize')),
    async () => {
      const forContainer = await encrypt('app.yaml', 'token: for-container\n');
      const files = {
        'base/kustomization.yaml': { resources: ['db.yaml'] },
        'base/db.yaml': await encrypt('db.yaml', secret('db', 'base'), own, onlyData),
        'live/kustomization.yaml': {
          resources: ['../base'],
          patches: [{ path: 'patch.yaml' }],
          generatorOptions: { disableNameSuffixHash: true },
          secretGenerator: [{ name: 'api', envs: ['api.env'], files: ['key=tls.key', 'my.ini'] }],
          configMapGenerator: [{ name: 'settings', files: ['app.yaml'] }],
        },
        'live/patch.yaml': await encrypt('patch.yaml', secret('db', 'patched'), own, onlyData),
        'live/api.env': await encrypt('api.env', 'TOKEN=abc\n'),
        'live/tls.key': await encrypt('tls.key', 'private\nkey\n'),
        'live/my.ini': await encrypt('my.ini', '[client]\npassword = xyz\n'),
        'live/app.yaml': forContainer,
        'live/unused.env': await encrypt('unused.env', 'A=b\n', other),
      };
      expect((await release(files, '--path live')).outcome).toBe('Succeeded');
      expect(await stored('db')).toEqual({ password: 'patched' });
      expect(await stored('api')).toEqual({
        TOKEN: 'abc',
        key: 'private\nkey\n',
        'my.ini': '[client]\npassword = xyz\n',
      });
      expect((await rig.client.get(ConfigMap, key('settings'))).data).toEqual({ 'app.yaml': forContainer });
      const foreign = await release({ 'live/tls.key': await encrypt('tls.key', 'x', other) });
      expect(foreign.outcome).toMatch(/^Rejected cannot decrypt live\/tls\.key/);
    },
  );

  test('Compose reads environment files decrypted, and mounts files as they are', async () => {
    const files = {
      'compose.yaml': `services:
  api: {image: shop:1, env_file: [db.env, .env.production], environment: [TOKEN], secrets: [own, foreign]}
secrets: {own: {file: db.env}, foreign: {file: app.yaml}}`,
      '.env': await encrypt('a.env', 'TOKEN=abcd\n'),
      'db.env': await encrypt('db.env', 'PASSWORD=correct-horse\n'),
      '.env.production': await encrypt('.env.production', 'PIN=8473\n'),
      'app.yaml': await encrypt('app.yaml', 'token: x\n', other),
      'staging.env': await encrypt('staging.env', 'PASSWORD=y\n', other),
    };
    const { outcome, warnings } = await release(files, '');
    expect(outcome).toBe('Succeeded');
    expect(warnings.join()).toMatch(/Secret \S+ holds a whole SOPS file/);
    expect(await stored('api-env')).toMatchObject({ PASSWORD: 'correct-horse', PIN: '8473' });
    const { items } = await rig.client.list(Secret, { namespace: 'default' });
    expect(items.flatMap(({ data = {} }) => Object.values(data))).toEqual(
      expect.arrayContaining([btoa(files['db.env']), btoa(files['app.yaml'])]),
    );
    const foreign = await release({ '.env.production': files['staging.env'] });
    expect(foreign.outcome).toMatch(/^Rejected cannot decrypt (\.env\.production|staging\.env)/);
    const build = await release({
      'compose.yaml': 'services: {api: {build: {context: ., args: [TOKEN]}}}',
      '.env': await encrypt('a.env', 'TOKEN=abcd\n', other),
    });
    expect(build.outcome).toMatch(/^Rejected cannot decrypt \.env:/);
  });

  test('a custom object stays encrypted if its kind has a field for the metadata', async () => {
    const open = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
    const define = (kind: string, properties: object) => {
      const plural = `${kind.toLowerCase()}s`;
      const schema = { openAPIV3Schema: { type: 'object', properties } };
      const body = object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', `${plural}.example.com`, {
        spec: {
          group: 'example.com',
          scope: 'Namespaced',
          names: { kind, plural },
          versions: [{ name: 'v1', served: true, storage: true, schema }],
        },
      });
      return rig.client.raw('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
        method: 'POST',
        body,
      });
    };
    await define('Vault', { spec: open, sops: open });
    await define('Login', { spec: open });
    await rig.client.create(ClusterRoleBinding, {
      metadata: { name: 'deployer' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'ServiceAccount', ...key('deployer') }],
    });
    const custom = (kind: string, name: string, recipient: string) =>
      encrypt(
        'a.yaml',
        `apiVersion: example.com/v1\nkind: ${kind}\nmetadata: {name: ${name}}\nspec: {pin: abc}\n`,
        recipient,
        onlyData,
      );
    const files = {
      'a.yaml': await custom('Vault', 'own', own),
      'b.yaml': await custom('Vault', 'foreign', other),
      'c.yaml': await custom('Login', 'own', own),
    };
    expect((await release(files, '')).outcome).toBe('Succeeded');
    const read = (path: string) => rig.client.raw(`/apis/example.com/v1/namespaces/default/${path}`);
    for (const name of ['own', 'foreign'])
      expect(await read(`vaults/${name}`)).toMatchObject({
        spec: { pin: expect.stringMatching(/^ENC\[/) },
        sops: {},
      });
    expect(await read('logins/own')).toMatchObject({ spec: { pin: 'abc' } });
  });

  test('a preview is told to use the key of previews', async () => {
    await rig.git.push({ 'db.yaml': await encrypt('a.yaml', secret('db', 'x'), other) });
    await rig.create();
    await rig.gantry(`annotate application shop ${previewNameAnnotation}=feature`);
    expect((await rig.run()).releases?.[0]?.message).toMatch(/db\.yaml: .* 'gantry app key --previews'/);
  });

  test('a file cannot make sops contact a key service', async () => {
    let requests = 0;
    const vault = createServer((_request, response) => void response.writeHead(403).end(String(++requests)));
    await once(vault.listen(0, '127.0.0.1'), 'listening');
    const address = `http://127.0.0.1:${(vault.address() as AddressInfo).port}`;
    const entry = {
      vault_address: address,
      engine_path: 'sops',
      key_name: 'a',
      created_at: '2025-01-01T00:00:00Z',
      enc: 'vault:v1:x',
    };
    const json = JSON.parse(await encrypt('a.json', '{"a": "b"}'));
    const files = {
      'a.json': JSON.stringify({ ...json, sops: { ...json.sops, hc_vault: [entry] } }),
      'a.env': `${await encrypt('a.env', 'A=b\n')}${Object.entries(entry)
        .map(([field, value]) => `sops_hc_vault__list_0__map_${field}=${value}\n`)
        .join('')}`,
    };
    const env = { PATH: process.env['PATH'], VAULT_TOKEN: 'test' };
    try {
      for (const [name, text] of Object.entries(files)) {
        const tool = { directory: rig.server.directory, env, signal: rig.signal };
        await expect(runSops(tool, sopsParts(text, name)[0]!.input!, [otherIdentity])).rejects.toThrow(
          /sops/,
        );
        expect(requests).toBe(0);
        // The same file does make a sops without these precautions send a request.
        await writeFile(join(tool.directory, name), text);
        await execa('sops', ['--decrypt', name], {
          cwd: tool.directory,
          env,
          extendEnv: false,
          reject: false,
        });
        expect(requests).toBeGreaterThan(0);
        requests = 0;
      }
    } finally {
      vault.close();
    }
  });

  test('without the program, the error says how to get it', async () => {
    await rig.git.push({
      'shop.json': list(settings({})),
      'db.yaml': await encrypt('a.yaml', secret('db', 'x')),
    });
    await rig.create();
    const bin = await mkdtemp(join(rig.server.directory, 'bin-'));
    await symlink((await execa('sh', ['-c', 'command -v git'])).stdout, join(bin, 'git'));
    rig.env.PATH = bin;
    expect((await rig.run()).releases?.[0]?.message).toMatch(/db\.yaml: .* has no sops; download it from/);
  });
});
