/** Validates the query of a subscription. */
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { checkName } from '../../../operations/objects/target.ts';
import { type ListQuery, type LiveQuery, maxPageSize } from '../../protocol/live.ts';
import {
  invalid,
  optionalCount,
  optionalFlag,
  optionalText,
  optionalTexts,
  requiredText,
} from '../request-fields.ts';

const maxTypes = 8;

/** Throws ApiError BadRequest if the query is invalid. */
export function readQuery(fields: unknown): LiveQuery {
  if (!isJsonObject(fields)) throw invalid('query', 'must be an object');
  const { view } = fields;
  const namespace = optionalText(fields, 'namespace');
  if (namespace !== undefined) checkName(namespace);
  const selection = {
    namespace,
    labelSelector: optionalText(fields, 'labelSelector'),
    fieldSelector: optionalText(fields, 'fieldSelector'),
  };
  switch (view) {
    case 'list':
      return { view, ...selection, ...listOptions(fields) };
    case 'object':
      return { view, namespace, type: requiredText(fields, 'type'), name: requiredText(fields, 'name') };
    case 'objects':
      return { view, ...selection, type: requiredText(fields, 'type') };
    case 'members':
      return { view, namespace: requiredText(fields, 'namespace'), name: requiredText(fields, 'name') };
    case 'nodes':
      return { view, ...selection };
    case 'usage':
      return { view };
    case 'problems':
      return { view, namespace };
    default:
      throw invalid('view', 'must be list, object, objects, members, nodes, usage or problems');
  }
}

function listOptions(fields: JsonObject): ListQuery {
  const types = optionalTexts(fields, 'types') ?? [];
  if (types.length === 0 || types.length > maxTypes)
    throw invalid('types', `must have 1 to ${maxTypes} items`);
  const limit = optionalCount(fields, 'limit');
  if (limit !== undefined && limit > maxPageSize) throw invalid('limit', `must be at most ${maxPageSize}`);
  return {
    types,
    limit,
    offset: optionalCount(fields, 'offset'),
    owner: optionalText(fields, 'owner'),
    template: optionalText(fields, 'template'),
    claim: optionalText(fields, 'claim'),
    withoutBackingJobs: optionalFlag(fields, 'withoutBackingJobs'),
    withoutDeployers: optionalFlag(fields, 'withoutDeployers'),
    search: optionalText(fields, 'search'),
    state: optionalText(fields, 'state'),
    sort: optionalText(fields, 'sort'),
    descending: optionalFlag(fields, 'descending'),
  };
}
