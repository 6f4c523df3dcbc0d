/**
 * Which issuers of tokens the operator trusts, and what their claims mean: from `--authentication-config FILE`
 * (Kubernetes' AuthenticationConfiguration) or the `--oidc-*` flags, which say the same of one issuer.
 */
import { Type } from 'typebox';
import { isHttpsUrl } from '../../../../lib/https-url.ts';
import { closedObject, list, oneOf, optional, text } from '../../../kinds/shapes.ts';
import { ApiError, type Cause } from '../../../meta/api-error.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { compileSchema } from '../../schema/schema.ts';

/** A claim with its prefix, or a CEL expression over `claims`. */
export interface ClaimSource {
  claim?: string;
  prefix?: string;
  expression?: string;
}

export interface ClaimRule {
  claim?: string;
  requiredValue?: string;
  expression?: string;
  message?: string;
}

/** One entry of `jwt`, with Kubernetes' fields. */
export interface IssuerConfig {
  issuer: {
    url: string;
    discoveryURL?: string;
    /** PEM. */
    certificateAuthority?: string;
    audiences: string[];
    audienceMatchPolicy?: 'MatchAny';
  };
  claimValidationRules?: ClaimRule[];
  claimMappings: {
    username: ClaimSource;
    groups?: ClaimSource;
    uid?: ClaimSource;
    extra?: { key: string; valueExpression: string }[];
  };
  userValidationRules?: { expression: string; message?: string }[];
  /** Only flags say it; a file takes all that are safe. */
  algorithms?: string[];
}

const cel = (what: string) => text(`CEL expression over claims: ${what}`);
const source = (what: string) =>
  closedObject({
    claim: optional(text(`Claim with ${what}.`)),
    prefix: optional(text('Put before each value; with a claim it must be given, and may be empty.')),
    expression: optional(cel(what)),
  });

const schema = compileSchema(
  closedObject({
    apiVersion: oneOf(
      ['apiserver.config.k8s.io/v1', 'apiserver.config.k8s.io/v1beta1', 'apiserver.config.k8s.io/v1alpha1'],
      'Version of this form.',
    ),
    kind: oneOf(['AuthenticationConfiguration'], 'What it is.'),
    jwt: list(
      closedObject({
        issuer: closedObject({
          url: text('As the claim iss has it; https.'),
          discoveryURL: optional(text('Where it describes itself, if not below the URL.')),
          certificateAuthority: optional(text('PEM of the authority of its server.')),
          audiences: Type.Array(text('One of them must be in the claim aud.'), { minItems: 1 }),
          audienceMatchPolicy: optional(oneOf(['MatchAny'], 'One audience is enough.')),
        }),
        claimValidationRules: optional(
          Type.Array(
            closedObject({
              claim: optional(text('Claim that must have the value.')),
              requiredValue: optional(text('The value.')),
              expression: optional(cel('must be true')),
              message: optional(text('Said when it is not.')),
            }),
          ),
        ),
        claimMappings: closedObject({
          username: source('the name of the user'),
          groups: optional(source('the groups of the user')),
          uid: optional(source('what identifies the user')),
          extra: optional(
            Type.Array(
              closedObject({ key: text('Name of what is told.'), valueExpression: cel('its value') }),
            ),
          ),
        }),
        userValidationRules: optional(
          Type.Array(
            closedObject({
              expression: text('CEL expression over user that must be true.'),
              message: optional(text('Said when it is not.')),
            }),
          ),
        ),
      }),
      'Issuers whose tokens are good here.',
    ),
  }),
);

/** `file` names it in errors. Throws ApiError BadRequest, which names the fields. */
export async function readIssuers(content: string, file: string): Promise<IssuerConfig[]> {
  const { default: yaml } = await import('yaml');
  let value: unknown;
  try {
    value = yaml.parse(content);
  } catch (error) {
    throw new ApiError('BadRequest', `${file} is no YAML: ${(error as Error).message.split('\n')[0]}`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new ApiError('BadRequest', `${file} has no AuthenticationConfiguration`);
  const unknown = schema.unknownFields(value as AnyObject);
  const causes = [
    ...unknown.map(({ path }): Cause => ({ field: path, message: 'there is no such field' })),
    ...schema.validate(value as AnyObject),
  ];
  const issuers = (value as { jwt?: IssuerConfig[] }).jwt ?? [];
  if (causes.length === 0) causes.push(...issuers.flatMap(issuerCauses), ...repeated(issuers));
  if (causes.length > 0) throw invalid(file, causes);
  return issuers;
}

export function invalid(file: string, causes: readonly Cause[]): ApiError {
  const lines = causes.map(({ field, message }) => `${field}: ${message}`);
  return new ApiError('BadRequest', `${file}: ${lines.join('; ')}`, { causes: [...causes] });
}

function issuerCauses(
  { issuer, claimMappings, claimValidationRules = [] }: IssuerConfig,
  at: number,
): Cause[] {
  const path = `jwt[${at}]`;
  const causes: Cause[] = [];
  const say = (field: string, message: string): void =>
    void causes.push({ field: `${path}.${field}`, message });
  for (const field of ['url', 'discoveryURL'] as const)
    if (issuer[field] !== undefined && !isHttpsUrl(issuer[field]))
      say(`issuer.${field}`, 'must be an https URL');
  for (const field of ['username', 'groups', 'uid'] as const) {
    const { claim, prefix, expression } = claimMappings[field] ?? { expression: '-' };
    if ((claim === undefined) === (expression === undefined))
      say(`claimMappings.${field}`, 'must have either a claim or an expression');
    else if (claim !== undefined && prefix === undefined && field !== 'uid')
      say(`claimMappings.${field}.prefix`, 'is required with a claim; "" is none');
  }
  for (const [index, { claim, expression }] of claimValidationRules.entries())
    if ((claim === undefined) === (expression === undefined))
      say(`claimValidationRules[${index}]`, 'must have either a claim or an expression');
  return causes;
}

function repeated(issuers: readonly IssuerConfig[]): Cause[] {
  const urls = issuers.map(({ issuer }) => issuer.url);
  return urls.flatMap((url, at) =>
    urls.indexOf(url) === at ? [] : [{ field: `jwt[${at}].issuer.url`, message: 'is there twice' }],
  );
}

/** As commander has them. */
export interface OidcFlags {
  oidcIssuerUrl?: string;
  oidcClientId?: string;
  oidcUsernameClaim: string;
  oidcUsernamePrefix?: string;
  oidcGroupsClaim?: string;
  oidcGroupsPrefix?: string;
  oidcRequiredClaim?: string[];
  oidcSigningAlgs: string;
}

/** Undefined without `--oidc-issuer-url`. `ca`: what `--oidc-ca-file` holds. Throws RangeError, which names the flag. */
export function issuerOfFlags(flags: OidcFlags, ca?: string): IssuerConfig | undefined {
  const { oidcIssuerUrl: url, oidcClientId: clientId } = flags;
  if (url === undefined && clientId === undefined) return undefined;
  if (!url || !clientId) throw new RangeError('--oidc-issuer-url and --oidc-client-id come together');
  if (!isHttpsUrl(url)) throw new RangeError('--oidc-issuer-url must be an https URL');
  const { oidcUsernameClaim: claim, oidcUsernamePrefix, oidcGroupsClaim: groups } = flags;
  const usual = claim === 'email' ? '' : `${url}#`;
  const prefix = oidcUsernamePrefix === '-' ? '' : (oidcUsernamePrefix ?? usual);
  return {
    issuer: { url, audiences: [clientId], ...(ca === undefined ? {} : { certificateAuthority: ca }) },
    claimValidationRules: (flags.oidcRequiredClaim ?? []).map((pair) => {
      const at = pair.indexOf('=');
      if (at < 1) throw new RangeError('--oidc-required-claim must be CLAIM=VALUE');
      return { claim: pair.slice(0, at), requiredValue: pair.slice(at + 1) };
    }),
    claimMappings: {
      username: { claim, prefix },
      ...(groups === undefined ? {} : { groups: { claim: groups, prefix: flags.oidcGroupsPrefix ?? '' } }),
    },
    algorithms: flags.oidcSigningAlgs.split(','),
  };
}
