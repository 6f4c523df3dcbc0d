/**
 * Converts the JSON Schema that TypeBox builds to the structural OpenAPI v3 schema of a CustomResourceDefinition.
 *
 * Invariant: no constraint is dropped. A keyword without an equivalent stays in the result, where the API server's own
 * check of schemas then reports it.
 */
import { type CustomSchema, schemaCauses } from '../../api/kinds/custom/custom-schema.ts';
import { causeText } from '../../api/meta/api-error.ts';
import { isJsonObject, omitFields } from '../../lib/json.ts';

interface Place {
  path: string;
  problems: string[];
}

/** A step changes one node, which is a copy, and leaves its children alone. */
type Step = (node: CustomSchema, report: (problem: string) => void) => void;

/** Throws a TypeError with all problems. Their paths start with `kind`. */
export function structuralSchema(schema: object, kind: string): CustomSchema {
  const problems: string[] = [];
  const root = convert(schema as CustomSchema, { path: kind, problems });
  if (root.required?.includes('status'))
    problems.push(
      `${kind}.properties[status]: a new object has no status; wrap the field in Type.Optional(), or give it a default`,
    );
  // The server's check would report the same nodes again, in less helpful words.
  if (problems.length === 0) problems.push(...schemaCauses(root, kind).map(causeText));
  if (problems.length > 0)
    throw new TypeError(
      `the schema of ${kind} cannot be a CustomResourceDefinition:\n${problems.join('\n')}`,
    );
  return root;
}

function convert(given: CustomSchema, { path, problems }: Place): CustomSchema {
  const report = (problem: string): void => void problems.push(`${path}: ${problem}`);
  const node = withoutUnion(given, report);
  for (const step of steps) step(node, report);
  const child = (schema: CustomSchema, name: string) =>
    convert(schema, { path: `${path}.${name}`, problems });
  const { properties, items, additionalProperties: values } = node;
  if (properties)
    node.properties = Object.fromEntries(
      Object.entries(properties).map(([name, field]) => [name, child(field, `properties[${name}]`)]),
    );
  if (isJsonObject(items)) node.items = child(items, 'items');
  if (typeof values === 'object') node.additionalProperties = child(values, 'additionalProperties');
  // The server fills in a default, so a request may omit the field although every stored object has it.
  const required = node.required?.filter((name) => node.properties?.[name]?.default === undefined);
  if (required?.length) node.required = required;
  else delete node.required;
  return node;
}

/** Returns a copy of the node in which a union is replaced with `nullable`, `enum` or `x-kubernetes-int-or-string`. */
function withoutUnion(given: CustomSchema, report: (problem: string) => void): CustomSchema {
  const members = membersOf(given);
  // TypeBox keeps these functions in properties that are not enumerable.
  if ([given, ...members].some((one) => '~refine' in one || '~codec' in one))
    report('the API server cannot run Type.Refine() or Type.Codec(); use x-kubernetes-validations');
  if (!isUnion(given)) return { ...given };
  const values = members.filter((one) => one.type !== 'null' && !isUnion(one));
  const merged = values.length === 1 ? values[0] : (asEnum(values) ?? asIntOrString(values));
  if (!merged)
    report(
      'a union may only combine literals of one type, an integer and a string, or one type and null; use an object with optional fields',
    );
  const annotations = [...members.filter(isUnion), given].map((one) => omitFields(one, new Set(['anyOf'])));
  const nullable = members.some(({ type }) => type === 'null');
  return Object.assign({}, merged, ...annotations, nullable && { nullable });
}

/** With a type of its own, `anyOf` only adds constraints, which a structural schema allows. */
const isUnion = (node: CustomSchema): boolean =>
  node.anyOf !== undefined && node.type === undefined && !node['x-kubernetes-int-or-string'];

/** Returns the members of a union, and those of the unions among them. */
const membersOf = (node: CustomSchema): CustomSchema[] =>
  isUnion(node) ? node.anyOf!.flatMap((member) => [member, ...membersOf(member)]) : [];

const literalsOf = (node: CustomSchema): unknown[] | undefined =>
  'const' in node ? [node['const']] : node.enum;

function asEnum(members: readonly CustomSchema[]): CustomSchema | undefined {
  if (members.length === 0 || !members.every(literalsOf)) return undefined;
  return { enum: members.flatMap((member) => literalsOf(member)!) };
}

/** The keywords of the two members can share a node, because each applies only to values of its own type. */
function asIntOrString(members: readonly CustomSchema[]): CustomSchema | undefined {
  const types = members.map(({ type }) => type).sort();
  if (types.join() !== 'integer,string' || members.some(literalsOf)) return undefined;
  const keywords = omitFields(Object.assign({}, ...members), new Set(['type']));
  return { ...keywords, 'x-kubernetes-int-or-string': true };
}

const literals: Step = (node, report) => {
  const values = literalsOf(node);
  if (!values) return;
  delete node['const'];
  node.enum = values;
  // Gantry would accept the null, but kube-apiserver checks it against the enum.
  if (node.nullable) report('a field with fixed values cannot be null; use Type.Optional()');
  if (node.type !== undefined || node['x-kubernetes-int-or-string']) return;
  const [type, ...others] = new Set(values.map((value) => typeof value));
  if (others.length > 0) report(`the values ${JSON.stringify(values)} must have one type`);
  node.type = values.every(Number.isInteger) ? 'integer' : type;
};

const unknownValues: Step = (node, report) => {
  if (node.type !== undefined || node['x-kubernetes-int-or-string']) return;
  if (node.allOf) report('an intersection has no single type; merge it with Type.Evaluate()');
  else if ('$ref' in node) report('a schema cannot refer to another one or to itself; use Type.Unknown()');
  else node['x-kubernetes-preserve-unknown-fields'] = true;
};

/** The patterns that TypeBox has used for Type.String() as a key. A program may bring its own version of TypeBox. */
const anyKeyPatterns = ['^[\\s\\S]*$', '^.*$'];

const maps: Step = (node, report) => {
  const patterns = node['patternProperties'] as Record<string, CustomSchema> | undefined;
  if (!patterns) return;
  const [pattern = '', ...others] = Object.keys(patterns);
  const values = anyKeyPatterns.includes(pattern) ? patterns[pattern] : undefined;
  if (!values || others.length > 0)
    report('the keys of a Type.Record() must be Type.String(); restrict them with x-kubernetes-validations');
  delete node['patternProperties'];
  node.additionalProperties = values;
};

/** The server removes undeclared fields unless the schema preserves them, so a closed object needs no keyword. */
const undeclaredFields: Step = (node) => {
  if (typeof node.additionalProperties !== 'boolean') return;
  if (node.additionalProperties) node['x-kubernetes-preserve-unknown-fields'] = true;
  delete node.additionalProperties;
};

const lists: Step = (node, report) => {
  if (Array.isArray(node.items)) report('all items of a list must have one type; use Type.Array()');
  if (node['uniqueItems'] !== true) return;
  const items = node.items && withoutUnion(node.items, () => {});
  if (items?.type === 'object' || items?.type === 'array' || node['x-kubernetes-list-type'] !== undefined)
    report('uniqueItems applies only to a plain list of scalars; use x-kubernetes-list-map-keys');
  delete node['uniqueItems'];
  node['x-kubernetes-list-type'] = 'set';
};

/** OpenAPI v3 has a flag beside the bound, where JSON Schema has a second bound. */
const exclusiveBounds: Step = (node) => {
  for (const [inclusive, exclusive, sign] of [
    ['minimum', 'exclusiveMinimum', 1],
    ['maximum', 'exclusiveMaximum', -1],
  ] as const) {
    const [bound, other] = [node[exclusive], node[inclusive]];
    if (typeof bound !== 'number') continue;
    if (typeof other === 'number' && sign * other > sign * bound) delete node[exclusive];
    else Object.assign(node, { [inclusive]: bound, [exclusive]: true });
  }
};

const patterns: Step = (node, report) => {
  const pattern: unknown = node.pattern;
  if (!(pattern instanceof RegExp)) return;
  if (pattern.flags.replace('u', '') !== '') report(`the pattern ${pattern} may not have flags`);
  node.pattern = pattern.source;
};

const steps = [literals, unknownValues, maps, undeclaredFields, lists, exclusiveBounds, patterns];
