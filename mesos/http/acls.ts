/**
 * Parses Mesos ACLs, which specify the roles that each principal may use. The first matching rule decides.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { isJsonObject } from '../../lib/json.ts';

/** Returns whether a framework with this principal may receive offers for the role. */
export type RoleAccess = (principal: string | undefined, role: string) => boolean;

/** The principals or roles that a rule applies to: a list of names, ANY or NONE. */
type Entity = readonly string[] | 'ANY' | 'NONE';

interface Rule {
  principals: Entity;
  roles: Entity;
}

/** The supported ACL fields. Others are rejected, so that no rule is silently ignored. */
const known = ['register_frameworks', 'permissive'];

/** Parses an ACL file. Throws ApiError BadRequest with the path of the invalid field. */
export function parseAcls(text: string): RoleAccess {
  const given = readJson(text);
  const foreign = Object.keys(given).find((name) => !known.includes(name));
  if (foreign !== undefined)
    throw aclError(foreign, `unsupported field; only ${known.join(' and ')} are supported`);
  const { register_frameworks: written = [], permissive = true } = given;
  if (typeof permissive !== 'boolean') throw aclError('permissive', 'must be true or false');
  if (!Array.isArray(written)) throw aclError('register_frameworks', 'must be a list');
  const rules = written.map((rule, at): Rule => {
    const path = `register_frameworks[${at}]`;
    if (!isJsonObject(rule))
      throw aclError(
        path,
        'must be an object such as {"principals": {"values": ["name"]}, "roles": {"type": "ANY"}}',
      );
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
  throw aclError(path, 'must be {"values": ["name", …]}, {"type": "ANY"} or {"type": "NONE"}');
}

function readJson(text: string): Record<string, unknown> {
  let given: unknown;
  try {
    given = JSON.parse(text);
  } catch (error) {
    throw aclError('', messageOf(error));
  }
  if (isJsonObject(given)) return given;
  throw aclError('', 'expected a JSON object with a register_frameworks field');
}

function aclError(path: string, why: string): ApiError {
  return new ApiError('BadRequest', `--acls: ${path === '' ? '' : `${path}: `}${why}`);
}
