// @module-tag ci
/** Tests that the status and the log of an application show no line or value of a decrypted file. */
import { Encrypter } from 'age-encryption';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { needs, program } from '../../kit/prerequisites.ts';
import { type DeployerRig, deployerRig } from './deployer-rig.ts';

let rig: DeployerRig;
beforeEach(async () => {
  rig = await deployerRig();
});
afterEach(() => rig.stop());

async function encrypt(text: string): Promise<Uint8Array> {
  const encrypter = new Encrypter();
  encrypter.addRecipient((await rig.gantry('app key')).out.trim());
  return encrypter.encrypt(text);
}
async function messageAfter(files: Parameters<DeployerRig['git']['push']>[0]) {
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

test("Kustomize's errors show no encrypted value", needs(program('kustomize')), async () => {
  await rig.create();
  const message = await messageAfter({
    'kustomization.yaml': { resources: ['db.yaml'] },
    'db.yaml.age': await encrypt(`${secret}stringData:\n  password: *horse\n`),
  });
  expect(message).toMatch(/^kustomize build: .*db\.yaml.*unknown anchor '\[redacted\]'/s);
  expect(await shown()).not.toMatch(/horse/);
});
