/**
 * Maps the claims of a JWT to a user according to the issuer's configuration. Has no side effects.
 *
 * Invariant: a token can never yield a built-in identity. User names that start with `system:` are rejected,
 * and groups with that prefix are dropped.
 */

import { firstLineOf } from '../../../../lib/errors.ts';
import { type CelProgram, compileCel } from '../../../kinds/custom/cel-program.ts';
import { celValue } from '../../../kinds/custom/cel-values.ts';
import { ApiError, type Cause } from '../../../meta/api-error.ts';
import { groupNames, type User } from '../../user.ts';
import type { ClaimRule, ClaimSource, IssuerConfig } from './issuer-config.ts';

export type Claims = Readonly<Record<string, unknown>>;

/**
 * Maps the claims of an OpenID Connect token to a user. If the claims are not acceptable, throws ApiError
 * Unauthorized with the reason.
 */
export type ClaimReader = (claims: Claims) => User;

const reserved = 'system:';
const maxGroups = 1000;
/**
 * User and group names must not contain control or invisible characters, which could forge log lines or
 * disguise where a name ends.
 */
const nameShape = /^[^\p{C}]{1,253}$/u;

type Read = (claims: Claims) => unknown;

/**
 * Compiles the CEL expressions in a JWT issuer's claim mappings and validation rules. If any do not compile,
 * calls `fail` with the problems and throws the error that it returns.
 */
export function claimReader(
  { claimMappings, claimValidationRules = [], userValidationRules = [] }: IssuerConfig,
  fail: (causes: Cause[]) => Error,
): ClaimReader {
  const causes: Cause[] = [];
  const compile = (
    expression: string,
    field: string,
    variable: 'claims' | 'user',
  ): CelProgram | undefined => {
    try {
      return compileCel(expression, { variables: { [variable]: 'dyn' } });
    } catch (error) {
      causes.push({ field, message: firstLineOf(error) });
      return undefined;
    }
  };
  const evaluated = (expression: string, field: string): Read => {
    const program = compile(expression, field, 'claims');
    return (claims) => program?.run({ claims: celValue({}, claims) });
  };
  const reading = (source: ClaimSource | undefined, field: string): Read => {
    if (!source) return () => undefined;
    const { claim, prefix = '', expression } = source;
    if (expression !== undefined) return evaluated(expression, `${field}.expression`);
    return (claims) => prefixed(claims[claim ?? ''], prefix);
  };
  const username = reading(claimMappings.username, 'claimMappings.username');
  const groups = reading(claimMappings.groups, 'claimMappings.groups');
  const uid = reading(claimMappings.uid, 'claimMappings.uid');
  const extra = (claimMappings.extra ?? []).map(({ key, valueExpression }, at) => ({
    key,
    read: evaluated(valueExpression, `claimMappings.extra[${at}].valueExpression`),
  }));
  const claimRules = claimValidationRules.map((rule, at) => ({
    message: rule.message ?? messageOf(rule),
    holds: rule.expression
      ? evaluated(rule.expression, `claimValidationRules[${at}].expression`)
      : ({ [rule.claim ?? '']: value }: Claims) => value === (rule.requiredValue ?? ''),
  }));
  const userRules = userValidationRules.map(({ expression, message }, at) => ({
    message: message ?? `${expression} is not true`,
    program: compile(expression, `userValidationRules[${at}].expression`, 'user'),
  }));
  if (causes.length > 0) throw fail(causes);

  return (claims) => {
    for (const { message, holds } of claimRules)
      if (resultOf(message, () => holds(claims)) !== true) throw tokenRejected(message);
    // Some identity providers send email_verified as a string.
    if (claimMappings.username.claim === 'email' && String(claims['email_verified']) === 'false')
      throw tokenRejected(
        'the email address is not verified by the identity provider (the email_verified claim is false)',
      );
    const name = resultOf('cannot evaluate claimMappings.username of the authentication configuration', () =>
      username(claims),
    );
    if (typeof name !== 'string' || !nameShape.test(name))
      throw tokenRejected(
        'its username claim is missing or invalid; a user name must be a string of 1 to 253 printable characters',
      );
    if (name.startsWith(reserved)) throw tokenRejected(`user names must not start with "${reserved}"`);
    const id = resultOf('cannot evaluate claimMappings.uid of the authentication configuration', () =>
      uid(claims),
    );
    const extraEntries = extra.map(
      ({ key, read }) => [key, textsOf(resultOf(key, () => read(claims)))] as const,
    );
    const user: User = {
      name,
      groups: [
        ...textsOf(
          resultOf('cannot evaluate claimMappings.groups of the authentication configuration', () =>
            groups(claims),
          ),
        )
          .filter((group) => nameShape.test(group) && !group.startsWith(reserved))
          .slice(0, maxGroups),
        groupNames.authenticated,
      ],
      ...(typeof id === 'string' ? { uid: id } : {}),
      ...(extraEntries.length > 0 ? { extra: Object.fromEntries(extraEntries) } : {}),
    };
    const { name: ownName, ...rest } = user;
    const variables = { user: celValue({}, { username: ownName, ...rest }) };
    for (const { message, program } of userRules)
      if (resultOf(message, () => program?.run(variables)) !== true) throw tokenRejected(message);
    return user;
  };
}

function messageOf({ claim, requiredValue = '', expression }: ClaimRule): string {
  return expression
    ? `${expression} is not true`
    : `the claim ${claim} must be ${JSON.stringify(requiredValue)}`;
}

/**
 * Evaluates an expression, and rejects the token if evaluation fails, for example because the expression
 * refers to a missing claim.
 */
function resultOf(what: string, read: () => unknown): unknown {
  try {
    return read();
  } catch (error) {
    throw tokenRejected(`${what}: ${firstLineOf(error)}`);
  }
}

function prefixed(value: unknown, prefix: string): unknown {
  if (isText(value)) return prefix + value;
  return Array.isArray(value) ? value.filter(isText).map((each) => prefix + each) : undefined;
}

function textsOf(value: unknown): string[] {
  return [value].flat().filter(isText);
}

const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';

export function tokenRejected(why: string): ApiError {
  return new ApiError('Unauthorized', `Unauthorized: the token was rejected: ${why}`);
}
