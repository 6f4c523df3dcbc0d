/** Tests the request of the form for a Git repository, with a real Git server and an in-process API server. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Application, ConfigMap, Namespace, Secret, ServiceAccount } from '../../../api/kinds/resources.ts';
import type { Status } from '../../../api/meta/api-error.ts';
import { commandOf } from '../../../dashboard/web/actions/action-texts.ts';
import {
  errorsByField,
  type GitTexts,
  gitRequestOf,
} from '../../../dashboard/web/applications/git-request.ts';
import { settings } from '../../operations/apps/app-objects.ts';
import { type DeployerRig, deployerRig } from '../../operations/apps/deployer-rig.ts';
import { ServedDashboard } from './served-dashboard.ts';

const namespace = 'team';
const secretKey = { namespace, name: 'shop-git-credentials' };
const token = { credentials: 'token', username: 'deploy', password: 'example-token' };
const ssh = {
  url: 'git@git.example:team/shop.git',
  credentials: 'ssh',
  sshKey: '-----BEGIN OPENSSH PRIVATE KEY-----\nexample\n-----END OPENSSH PRIVATE KEY-----',
  knownHosts: 'git.example ssh-ed25519 AAAA',
};

let rig: DeployerRig;
let served: ServedDashboard;

beforeEach(async () => {
  rig = await deployerRig();
  served = await ServedDashboard.start({}, rig.cluster);
  await rig.client.create(Namespace, { metadata: { name: namespace } });
  await served.grant('owner', 'admin', namespace);
});
afterEach(async () => {
  await served.close();
  await rig.stop();
});

function requestOf(typed: GitTexts) {
  const texts = { url: rig.git.url, name: 'shop', namespace, ...typed };
  const target = `application/${texts.name}`;
  return { action: 'create' as const, target, namespace: texts.namespace, git: gitRequestOf(texts) };
}

async function submit(typed: GitTexts, user = 'owner') {
  const body = requestOf(typed);
  const response = await served.send('/actions', { user, body });
  const { status, ok } = response;
  if (ok) return { status, text: await response.text() };
  const { message, details } = (await response.json()) as Status;
  return { status, text: message, errors: errorsByField(details?.causes ?? []) };
}

async function expectNothingCreated(): Promise<void> {
  for (const kind of ['applications', 'secrets'])
    expect((await rig.gantry(`get ${kind} -n ${namespace} -o name`)).out).toBe('');
}

test('the form deploys a branch of a private repository, and only a Secret has the token', async () => {
  rig.server.login = 'deploy:example-token';
  await rig.git.git('checkout', '-b', 'stable');
  await rig.git.push({ 'deploy/all.json': settings({ color: 'red' }), 'other.yaml': 'not a manifest' });
  const typed = { ...token, ref: ' stable ', paths: 'deploy\n' };
  expect(await submit(typed)).toEqual({
    status: 200,
    text: 'serviceaccount/deployer created, with the role edit in namespace team\napplication/shop created\n',
  });
  expect((await (await rig.newDeployer(namespace)).run()).releases).toMatchObject([{ phase: 'Succeeded' }]);
  expect((await rig.client.get(ConfigMap, { namespace, name: 'settings' })).data).toEqual({ color: 'red' });
  const application = await rig.read(namespace);
  expect(JSON.stringify(application)).not.toContain(token.password);
  const { ownerReferences } = (await rig.client.get(Secret, secretKey)).metadata;
  expect(ownerReferences).toMatchObject([{ uid: application.metadata.uid }]);
  expect(commandOf(requestOf(typed))).toBe(
    `gantry app create shop --git ${rig.git.url} --ref stable --path deploy --secret shop-git-credentials -n team`,
  );
});

test('if the dashboard is killed before it stores the token, the application names the missing Secret', async () => {
  await rig.git.push({ 'all.json': settings({}) });
  await submit(token);
  // The Secret is the last write.
  await rig.client.delete(Secret, secretKey);
  expect((await (await rig.newDeployer(namespace)).run()).conditions).toContainEqual(
    expect.objectContaining({
      type: 'SourceAvailable',
      status: 'False',
      message: expect.stringContaining(secretKey.name),
    }),
  );
});

test('an administrator deploys into a new namespace, with an SSH key, values and previews', async () => {
  const typed = { ...ssh, namespace: 'new', values: 'A=<b>$(x)=1\n\n B=', previews: 'feature/*\nfix/*' };
  expect(
    await submit({ ...typed, previewValues: 'A=test', password: 'typed before' }, 'admin'),
  ).toMatchObject({ status: 200 });
  expect((await rig.read('new')).spec).toMatchObject({
    source: { url: ssh.url, secretName: secretKey.name },
    values: { A: '<b>$(x)=1', B: '' },
    previews: { branches: ['feature/*', 'fix/*'], values: { A: 'test' }, isolated: true },
  });
  expect((await rig.client.get(Secret, { ...secretKey, namespace: 'new' })).data).toEqual({
    'ssh-privatekey': btoa(ssh.sshKey),
    known_hosts: btoa(ssh.knownHosts),
  });
});

test('a viewer and a user of another namespace create nothing', async () => {
  await served.grant('viewer', 'view', namespace);
  await served.grant('neighbor', 'admin');
  for (const user of ['viewer', 'neighbor'])
    for (const typed of [{}, token, { credentials: 'secret', secretName: 'git' }, { namespace: 'new' }])
      expect((await submit(typed, user)).status, `${user}: ${JSON.stringify(typed)}`).toBe(403);
  await expectNothingCreated();
  await expect(rig.client.get(Namespace, { name: 'new' })).rejects.toThrow('not found');
});

test("an editor is told to ask for the deployer's account, and deploys once it exists", async () => {
  await served.grant('editor', 'edit', namespace);
  expect(await submit(token, 'editor')).toEqual({
    status: 403,
    text: expect.stringContaining('kubectl create rolebinding gantry-deployer'),
  });
  await expectNothingCreated();
  await rig.client.create(ServiceAccount, { metadata: { namespace, name: 'deployer' } });
  expect(await submit(token, 'editor')).toMatchObject({ status: 200 });
});

test('each invalid input is reported at its field, and nothing is created', async () => {
  const cases: [GitTexts, GitTexts][] = [
    [
      { ...token, ref: 'a..b', paths: 'ok\n../up', previews: 'a b' },
      { ref: 'not a valid name', paths: '"../up": must be a relative path', previews: '"a b": is not' },
    ],
    [{ url: 'javascript:alert(1)' }, { url: 'must be a URL' }],
    [{ url: 'https://me:example@git.example/shop' }, { url: 'must not contain credentials' }],
    [{ url: ' ' }, { url: 'non-empty' }],
    [{ ...token, name: 'My Shop' }, { name: 'must' }],
    [{ name: 'x'.repeat(60) }, { name: 'characters' }],
    [{ namespace: 'My_Team' }, { namespace: 'must' }],
    [{ values: 'A=1\nB' }, { values: 'NAME=VALUE, not "B"' }],
    [{ previewValues: 'A=1' }, { previewValues: 'need at least one preview branch' }],
    [{ url: ssh.url }, { credentials: 'the URL uses SSH' }],
    [{ ...ssh, url: 'https://git.example/shop' }, { credentials: 'can be an SSH key only' }],
    [{ ...token, url: 'git://git.example/shop' }, { credentials: 'can be a token only' }],
    [{ ...token, password: ' ' }, { password: 'is required' }],
    [{ ...ssh, sshKey: 'ssh-ed25519 AAAA' }, { sshKey: 'must be a private key' }],
    [{ ...ssh, knownHosts: '' }, { knownHosts: 'is required' }],
    [{ credentials: 'secret', secretName: 'gti' }, { secretName: 'has no "gti"' }],
  ];
  for (const [typed, expected] of cases) {
    const errors = Object.entries(expected).map(([field, text]) => [field, expect.stringContaining(text)]);
    expect((await submit(typed)).errors, JSON.stringify(typed)).toEqual(Object.fromEntries(errors));
  }
  await expectNothingCreated();
});

test('the form replaces neither an application nor a Secret that exists', async () => {
  await rig.client.create(Application, { metadata: { namespace, name: 'blog' }, spec: {} });
  expect((await submit({ name: 'blog' })).errors).toEqual({ name: expect.stringContaining('blog exists') });
  await rig.client.create(Secret, { metadata: secretKey, stringData: { password: 'other' } });
  expect((await submit(token)).errors).toEqual({ credentials: expect.stringContaining('exists') });
  expect(await submit({ credentials: 'secret', secretName: secretKey.name })).toMatchObject({ status: 200 });
  const { data, metadata } = await rig.client.get(Secret, secretKey);
  expect([data, metadata.ownerReferences]).toEqual([{ password: btoa('other') }, undefined]);
});
