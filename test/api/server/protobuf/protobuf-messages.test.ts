// @module-tag ci
/** Compares the message table with the Go types in the real kube-apiserver. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import type { FieldRule, ScalarType } from '../../../../api/kinds/protobuf/notation.ts';
import { bitsOf } from '../../../../api/server/admission/integer-ranges.ts';
import { unions } from '../../../../api/server/protobuf/definition-messages.ts';
import { messageNameOf, rootKinds, schema } from '../../../../api/server/protobuf/message-table.ts';
import { needs, program } from '../../../kit/prerequisites.ts';
import { type GoField, type GoType, readGoTypes } from './kubernetes-types.ts';

const meta = 'k8s.io/apimachinery/pkg/apis/meta/v1';

/** Matches the Go types that each scalar type stands for. */
const goTypes: Record<ScalarType, RegExp> = {
  text: /^string$/,
  texts: /^\[\]string$/,
  bytes: /^\[\]byte$/,
  number: /^int(32|64)$/,
  float: /^float$/,
  flag: /^bool$/,
  time: /\/meta\/v1\.Time$/,
  microTime: /\/meta\/v1\.MicroTime$/,
  quantity: /\/resource\.Quantity$/,
  intOrText: /\/intstr\.IntOrString$/,
  json: /\.(RawExtension|FieldsV1|JSON)$/,
};

const otherPackages: Readonly<Record<string, string>> = {
  apiregistration: 'k8s.io/kube-aggregator/pkg/apis',
  apiextensions: 'k8s.io/apiextensions-apiserver/pkg/apis',
};

function packageOf(apiVersion: string): string {
  const [group, version] = apiVersion.includes('/') ? apiVersion.split('/') : ['core', apiVersion];
  const name = group!.split('.')[0]!;
  return `${otherPackages[name] ?? 'k8s.io/api'}/${name}/${version}`;
}

function typeName(type: GoType): string {
  return type.name ?? (type.kind === 'slice' ? `[]${typeName(type.element())}` : type.kind);
}

type Traits = Pick<FieldRule, 'name' | 'form' | 'isPointer' | 'isAlwaysShown' | 'isZeroUnset'>;

/** Returns what the table must say about a field. `isScalar` says whether the table takes a slice as one value. */
function traitsOf({ type, json: [name = '', ...options] }: GoField, isScalar: boolean): Traits {
  const isPointer = type.kind === 'pointer';
  const isList = type.kind === 'slice' && !isScalar;
  const form = name === '' ? 'inlined' : isList ? 'list' : type.kind === 'map' ? 'map' : 'one';
  const isOmitted = options.includes('omitzero') || (options.includes('omitempty') && type.kind !== 'struct');
  // A port that is not a pointer is always shown, but 0 is no port.
  const isZeroUnset = form === 'one' && !isPointer && (isOmitted || goTypes.intOrText.test(typeName(type)));
  return { name, form, isPointer, isAlwaysShown: form !== 'inlined' && !isOmitted, isZeroUnset };
}

/** Returns every difference between the table and Kubernetes' types, in all messages that a kind reaches. */
function differences(types: Map<string, GoType>): { found: string[]; compared: Set<string> } {
  const found: string[] = [];
  const seen = new Set<string>();
  const compared = new Set<string>();

  function compareField(place: string, rule: FieldRule, field: GoField, message: string): void {
    const isInUnion = unions.has(message);
    if (rule.form === 'ignored') return;
    const traits = traitsOf(field, rule.form === 'one' && ['bytes', 'texts'].includes(rule.type));
    // The fields of a union have no JSON names.
    for (const [trait, value] of isInUnion ? [] : Object.entries(traits))
      if (value !== '' && rule[trait as keyof Traits] !== value) found.push(`${place}: ${trait} is ${value}`);
    const isWrapped = traits.isPointer || rule.form === 'list' || rule.form === 'map';
    const type = isWrapped ? field.type.element() : field.type;
    if (schema.has(rule.type)) compareMessage(rule.type, type);
    else if (!goTypes[rule.type as ScalarType].test(typeName(type)))
      found.push(`${place}: has the type ${typeName(type)}, not ${rule.type}`);
    else if (rule.type === 'number' && type.kind !== `int${bitsOf(message, rule.name)}`)
      found.push(`${place}: is an ${type.kind}`);
  }

  function compareMessage(ours: string, theirs: GoType): void {
    if (seen.has(`${ours} ${theirs.name}`)) return;
    seen.add(`${ours} ${theirs.name}`);
    compared.add(ours);
    const rules = new Map(schema.get(ours));
    for (const field of theirs.fields()) {
      // Only the kind and apiVersion have no number.
      const number = Number(field.protobuf[1]);
      if (!number) continue;
      const [place, rule] = [`${ours} ${number} ${field.json[0]} (${theirs.name})`, rules.get(number)];
      if (rule) compareField(place, rule, field, ours);
      else found.push(`${place}: is missing`);
      rules.delete(number);
    }
    for (const number of rules.keys()) found.push(`${ours} ${number}: is not in ${theirs.name}`);
  }

  compareMessage('DeleteOptions', types.get(`${meta}.DeleteOptions`)!);
  for (const [apiVersion, kinds] of Object.entries(rootKinds))
    for (const kind of kinds)
      compareMessage(
        messageNameOf(apiVersion, kind)!,
        types.get(`${packageOf(apiVersion)}.${kind}`) ??
          // A kind that became stable after this version of Kubernetes has the fields of its beta.
          types.get(`${packageOf(apiVersion)}beta1.${kind}`) ??
          types.get(`${meta}.${kind}`)!,
      );
  return { found, compared };
}

test(
  'the table has every field of Kubernetes, with its name, its type and how an unset value is encoded',
  needs(program('kube-apiserver')),
  () => {
    const path = execFileSync('sh', ['-c', 'command -v kube-apiserver'], { encoding: 'utf8' }).trim();
    const { found, compared } = differences(readGoTypes(path));
    expect(found).toEqual([]);
    expect([...schema.keys()].filter((message) => !compared.has(message))).toEqual([]);
  },
);
