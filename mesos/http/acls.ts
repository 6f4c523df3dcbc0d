/** Which principals may use which roles, in Mesos' format of ACLs: the first rule that is about the request decides. */
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { isJsonObject } from '../../lib/json.ts';

/** Whether a framework of this principal may have offers for the role. */
export type RoleAccess = (principal: string | undefined, role: string) => boolean;

/** Names, or all of them, or none. */
type Entity = readonly string[] | 'ANY' | 'NONE';

interface Rule {
  principals: Entity;
  roles: Entity;
}

/** Rules for anything else would be expected to hold, and would not. */
const known = ['register_frameworks', 'permissive'];

/** Throws ApiError BadRequest with the place that is wrong. */
export function parseAcls(text: string): RoleAccess {
  const given = readJson(text);
  const foreign = Object.keys(given).find((name) => !known.includes(name));
  if (foreign !== undefined) throw wrong(foreign, `is not supported; ${known.join(' and ')} are`);
  const { register_frameworks: written = [], permissive = true } = given;
  if (typeof permissive !== 'boolean') throw wrong('permissive', 'want true or false');
  if (!Array.isArray(written)) throw wrong('register_frameworks', 'want a list');
  const rules = written.map((rule, at): Rule => {
    const path = `register_frameworks[${at}]`;
    if (!isJsonObject(rule)) throw wrong(path, 'want principals and roles');
    return {
      principals: entityOf(rule['principals'], `${path}.principals`),
      roles: entityOf(rule['roles'], `${path}.roles`),
    };
  });
  return (principal = '', role) => {
    const rule = rules.find(
      ({ principals, roles }) => isAbout(principals, principal) && isAbout(roles, role),
    );
    return rule ? rule.principals !== 'NONE' && rule.roles !== 'NONE' : permissive;
  };
}

function isAbout(entity: Entity, name: string): boolean {
  return typeof entity === 'string' || entity.includes(name);
}

function entityOf(given: unknown, path: string): Entity {
  const { type, values } = isJsonObject(given) ? given : {};
  if (values === undefined && (type === 'ANY' || type === 'NONE')) return type;
  const isList = Array.isArray(values) && values.every((value) => typeof value === 'string');
  if (isList && (type === undefined || type === 'SOME')) return values;
  throw wrong(path, 'want {"values": ["name", …]}, {"type": "ANY"} or {"type": "NONE"}');
}

function readJson(text: string): Record<string, unknown> {
  let given: unknown;
  try {
    given = JSON.parse(text);
  } catch (error) {
    throw wrong('', messageOf(error));
  }
  if (isJsonObject(given)) return given;
  throw wrong('', 'want an object with register_frameworks');
}

function wrong(path: string, why: string): ApiError {
  return new ApiError('BadRequest', `--acls: ${path === '' ? '' : `${path}: `}${why}`);
}
