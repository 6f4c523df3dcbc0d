/**
 * Builds the OpenAPI path items of a kind: its operations and their query parameters. kubectl reads them to
 * detect support for server-side field validation (`fieldValidation`) and dry runs.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { patchTypes } from '../../meta/patch-types.ts';
import type { JsonSchema } from '../schema/json-schema.ts';
import { takesStrategicPatch } from '../schema/merge-keys.ts';

type Action = 'list' | 'get' | 'post' | 'put' | 'patch' | 'delete' | 'deletecollection';

const methodOf: Record<Action, string> = {
  list: 'get',
  get: 'get',
  post: 'post',
  put: 'put',
  patch: 'patch',
  delete: 'delete',
  deletecollection: 'delete',
};

const operationWords: Record<Action, string> = {
  list: 'list',
  get: 'read',
  post: 'create',
  put: 'replace',
  patch: 'patch',
  delete: 'delete',
  deletecollection: 'deleteCollection',
};

export function openApiPaths(kind: AnyKind, definition: string): Record<string, object> {
  const root = kind.group === '' ? `/api/${kind.version}` : `/apis/${kind.group}/${kind.version}`;
  const collection = kind.namespaced
    ? `${root}/namespaces/{namespace}/${kind.plural}`
    : `${root}/${kind.plural}`;
  const scope = kind.namespaced ? [pathParameter('namespace')] : [];
  const object = [...scope, pathParameter('name')];
  const isReadOnly = kind.verbs !== undefined;
  const onAll: Action[] = isReadOnly ? ['list'] : ['list', 'post', 'deletecollection'];
  const onOne: Action[] = isReadOnly ? ['get'] : ['get', 'put', 'patch', 'delete'];
  return {
    [collection]: pathItem(kind, definition, onAll, scope),
    [`${collection}/{name}`]: pathItem(kind, definition, onOne, object),
    ...(kind.statusSubresource
      ? { [`${collection}/{name}/status`]: pathItem(kind, definition, ['get', 'put', 'patch'], object) }
      : {}),
  };
}

function pathItem(kind: AnyKind, definition: string, actions: Action[], parameters: object[]): object {
  const operations = actions.map((action) => [methodOf[action], operation(kind, definition, action)]);
  return { ...Object.fromEntries(operations), parameters };
}

function operation(kind: AnyKind, definition: string, action: Action): object {
  const content = { 'application/json': { schema: { $ref: `#/components/schemas/${definition}` } } };
  return {
    operationId: `${operationWords[action]}${kind.kind}`,
    description: `${operationWords[action]} ${kind.plural}`,
    parameters: queryParameters(action),
    ...requestBody(kind, action, content),
    responses: { '200': { description: 'OK', content }, '401': { description: 'Unauthorized' } },
    'x-kubernetes-action': action,
    'x-kubernetes-group-version-kind': { group: kind.group, version: kind.version, kind: kind.kind },
  };
}

function requestBody(kind: AnyKind, action: Action, content: object): object {
  if (action === 'post' || action === 'put') return { requestBody: { content, required: true } };
  if (action !== 'patch') return {};
  const types = [
    patchTypes.json,
    patchTypes.merge,
    patchTypes.apply,
    ...(takesStrategicPatch(kind) ? [patchTypes.strategic] : []),
  ];
  const patchContent = Object.fromEntries(types.map((type) => [type, { schema: { type: 'object' } }]));
  return { requestBody: { content: patchContent, required: true } };
}

function queryParameters(action: Action): object[] {
  switch (action) {
    case 'post':
    case 'put':
      return writeParameters;
    case 'patch':
      return [
        ...writeParameters,
        query(
          'force',
          'For server-side apply: take ownership of conflicting fields from other field managers.',
          'boolean',
        ),
      ];
    case 'list':
    case 'deletecollection':
      return listParameters;
    default:
      return [];
  }
}

const writeParameters = [
  query('dryRun', 'If set to All, the request is processed and validated, but nothing is persisted.'),
  query(
    'fieldManager',
    'The name of the actor that makes this change, as recorded in metadata.managedFields.',
  ),
  query('fieldValidation', 'How to handle unknown fields: Ignore, Warn or Strict.'),
];

const listParameters = [
  query('labelSelector', 'Restricts the request to objects whose labels match this selector.'),
  query('fieldSelector', 'Restricts the request to objects whose fields match this selector.'),
  query(
    'limit',
    'The maximum number of objects to return. Use the continue parameter to fetch the rest.',
    'integer',
  ),
  query('continue', 'The continue token from the previous page of the list.'),
  query('resourceVersion', 'The resource version that the response must be at least as recent as.'),
  query('watch', 'Whether to stream changes to the objects instead of returning a list.', 'boolean'),
];

function query(name: string, description: string, type = 'string'): object {
  return { name, in: 'query', description, schema: { type, uniqueItems: true } satisfies JsonSchema };
}

function pathParameter(name: string): object {
  return {
    name,
    in: 'path',
    required: true,
    description: `The ${name} of the object.`,
    schema: { type: 'string', uniqueItems: true },
  };
}
