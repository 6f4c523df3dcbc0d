// @module-tag ci
/** Compares the protobuf tables with the definitions in the real kube-apiserver. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import type { FieldRule, ScalarType } from '../../../../api/kinds/protobuf/notation.ts';
import { messageNameOf, rootKinds, schema } from '../../../../api/server/protobuf/protobuf-body.ts';
import { needs, program } from '../../../kit/prerequisites.ts';
import { type DescribedField, readDescriptors } from './kubernetes-descriptors.ts';

const machinery = '.k8s.io.apimachinery.pkg';
const meta = `${machinery}.apis.meta.v1`;

/** Matches the types in Kubernetes' definitions that each scalar type can decode. */
const decodes: Record<ScalarType, RegExp> = {
  text: /^string$/,
  bytes: /^bytes$/,
  number: /^int$/,
  flag: /^bool$/,
  time: /\.meta\.v1\.Time$/,
  microTime: /\.meta\.v1\.MicroTime$/,
  quantity: /\.resource\.Quantity$/,
  intOrText: /\.intstr\.IntOrString$/,
  json: /\.(RawExtension|FieldsV1)$/,
  texts: /\.ExtraValue$/,
};

function packageOf(apiVersion: string): string {
  const [group, version] = apiVersion.includes('/') ? apiVersion.split('/') : ['core', apiVersion];
  const name = group!.split('.')[0];
  return name === 'apiregistration'
    ? `.k8s.io.kube_aggregator.pkg.apis.${name}.${version}`
    : `.k8s.io.api.${name}.${version}`;
}

/** Returns every difference between the tables and Kubernetes' definitions, in all messages that a kind reaches. */
function differences(descriptors: Map<string, DescribedField[]>): { found: string[]; compared: number } {
  const found: string[] = [];
  const seen = new Set<string>();

  function compareField(place: string, rule: FieldRule, field: DescribedField): void {
    if (rule.form === 'ignored') return;
    const form = rule.form === 'inlined' ? 'one' : rule.form;
    if (form !== field.form) found.push(`${place}: is ${field.form}, not ${form}`);
    // A few JSON names differ from the protobuf names, but only in case.
    if (rule.form !== 'inlined' && rule.name.toLowerCase() !== field.name.toLowerCase())
      found.push(`${place}: is not named ${rule.name}`);
    if (schema.has(rule.type)) compareMessage(rule.type, field.type);
    else if (!decodes[rule.type as ScalarType].test(field.type))
      found.push(`${place}: has the type ${field.type}, not ${rule.type}`);
  }

  function compareMessage(ours: string, theirs: string): void {
    if (seen.has(`${ours} ${theirs}`)) return;
    seen.add(`${ours} ${theirs}`);
    const fields = descriptors.get(theirs);
    if (!fields) return void found.push(`${ours}: Kubernetes has no message ${theirs}`);
    const rules = schema.get(ours)!;
    for (const field of fields) {
      const [place, rule] = [`${ours} ${field.number} ${field.name}`, rules.get(field.number)];
      if (rule) compareField(place, rule, field);
      else found.push(`${place}: is missing (${field.form} ${field.type})`);
    }
    for (const number of rules.keys())
      if (!fields.some((field) => field.number === number))
        found.push(`${ours} ${number}: is not in ${theirs}`);
  }

  compareMessage('DeleteOptions', `${meta}.DeleteOptions`);
  for (const [apiVersion, kinds] of Object.entries(rootKinds))
    for (const kind of kinds)
      compareMessage(messageNameOf(apiVersion, kind), `${packageOf(apiVersion)}.${kind}`);
  return { found, compared: seen.size };
}

test(
  'the tables have every field of Kubernetes, with its name and type',
  needs(program('kube-apiserver')),
  () => {
    const path = execFileSync('sh', ['-c', 'command -v kube-apiserver'], { encoding: 'utf8' }).trim();
    const { found, compared } = differences(readDescriptors(path));
    expect(found).toEqual([]);
    expect(compared).toBeGreaterThanOrEqual(schema.size);
  },
);
