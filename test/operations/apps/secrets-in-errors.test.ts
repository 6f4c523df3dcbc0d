// @module-tag ci
/** Tests that the status and the log of an application show no line or value of a decrypted file. */
import { Encrypter } from 'age-encryption';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Secret } from '../../../api/kinds/resources.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { object } from './app-objects.ts';
import { type HelmRig, helmRig } from './helm-rig.ts';

let rig: HelmRig;
beforeEach(async () => {
  rig = await helmRig();
});
afterEach(() => rig.stop());

async function encrypt(text: string): Promise<Uint8Array> {
  const encrypter = new Encrypter();
  encrypter.addRecipient((await rig.gantry('app key')).out.trim());
  return encrypter.encrypt(text);
}
async function messageAfter(files: Parameters<HelmRig['git']['push']>[0]) {
  await rig.git.push(files);
  return (await rig.run()).releases?.at(-1)?.message;
}
const shown = async () => JSON.stringify([await rig.read(), rig.log]);
const secret = 'apiVersion: v1\nkind: Secret\nmetadata: {name: db}\n';

test('an error in an encrypted manifest has its position and field, but no value', async () => {
  await rig.create();
  for (const [rest, message] of [
    ['stringData:\n  pin: 84736251\n', /^db\.yaml:5:3: .*stringData.*pin.* string/],
    ['stringData: {pin: 8473625184736251}\n', /^db\.yaml:4:14: .*pin.* string/],
    ['stringData:\n  password: *horse\n', /^db\.yaml:5:13: anchor \[redacted\] is not defined/],
    ['stringData:\n  a: horse # old\n  a: horse # new\n', /^db\.yaml:6:3: duplicate key$/],
  ] as const)
    expect(await messageAfter({ 'db.yaml.age': await encrypt(secret + rest) })).toMatch(message);
  expect(await shown()).not.toMatch(/8473625|horse/);
});

test("Helm's errors and those about its output show no encrypted value", needs(program('helm')), async () => {
  await rig.create('--path chart --path secrets.yaml');
  await rig.git.push({
    'chart/Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0\n',
    'secrets.yaml.age': await encrypt('password: horse # rotate\npin: 84736251\n'),
  });
  for (const [rest, message] of [
    ['password: {{ .Values.password | b64enc }}', /unknown field "password"/],
    ['stringData: {"{{ .Values.password | b64enc }}": x}', /secret\/db: .*\[redacted\]/],
    [
      '{{ fail (printf "bad %v and %v" .Values.password .Values.pin) }}',
      /db\.yaml:4:3.* bad \[redacted\] and \[redacted\]/,
    ],
  ] as const)
    expect(await messageAfter({ 'chart/templates/db.yaml': secret + rest })).toMatch(message);
  expect(await shown()).not.toMatch(/horse|aG9yc2|4736251/);
});

test("Kustomize's errors show no encrypted value", needs(program('kustomize')), async () => {
  await rig.create();
  const message = await messageAfter({
    'kustomization.yaml': { resources: ['db.yaml'] },
    'db.yaml.age': await encrypt(`${secret}stringData:\n  password: *horse\n`),
  });
  expect(message).toMatch(/^kustomize build: .*db\.yaml.*unknown anchor '\[redacted\]'/s);
  expect(await shown()).not.toMatch(/horse/);
});

/** Makes the API server refuse the Secret `db` with a message that quotes its password. */
async function quotePasswords(): Promise<void> {
  const name = 'quote';
  const group = '/apis/admissionregistration.k8s.io/v1/';
  const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] };
  const validation = {
    expression: "object.metadata.name != 'db'",
    messageExpression: "'the password ' + object.data.password + ' is weak'",
  };
  for (const [path, kind, spec] of [
    [
      'validatingadmissionpolicies',
      'ValidatingAdmissionPolicy',
      { matchConstraints: { resourceRules: [rule] }, validations: [validation] },
    ],
    [
      'validatingadmissionpolicybindings',
      'ValidatingAdmissionPolicyBinding',
      { policyName: name, validationActions: ['Deny'] },
    ],
  ] as const)
    await rig.client.raw(group + path, {
      method: 'POST',
      body: object('admissionregistration.k8s.io/v1', kind, name, { spec }),
    });
  await expect(
    rig.client.create(Secret, {
      metadata: { namespace: 'default', name: 'db' },
      stringData: { password: 'horse' },
    }),
  ).rejects.toThrow(btoa('horse'));
}

async function expectRedactedFailureAfterRestart(): Promise<void> {
  await rig.deployer.checkSource(rig.signal);
  await rig.step();
  await quotePasswords();
  const { releases } = await (await rig.newDeployer()).run();
  expect(releases?.[0]).toMatchObject({
    phase: 'Failed',
    message: expect.stringMatching(/ the password \[redacted\] is weak/),
  });
  expect(await shown()).not.toMatch(/horse|aG9yc2/);
}

test('a restarted deployer shows no value in the errors about a stored release', async () => {
  await rig.create();
  await rig.git.push({ 'db.yaml.age': await encrypt(`${secret}stringData: {password: horse}\n`) });
  await expectRedactedFailureAfterRestart();
});

test(
  "a restarted deployer shows no value in Helm's errors about a stored chart",
  needs(program('helm')),
  async () => {
    await rig.create('--path chart --path secrets.yaml');
    await rig.git.push({
      'chart/Chart.yaml': 'apiVersion: v2\nname: shop\nversion: 1.0.0\n',
      'chart/templates/db.yaml': `${secret}data:\n  password: {{ .Values.password | b64enc }}\n`,
      'secrets.yaml.age': await encrypt('password: horse\n'),
    });
    await expectRedactedFailureAfterRestart();
  },
);
