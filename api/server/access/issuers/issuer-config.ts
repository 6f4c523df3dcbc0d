/**
 * Configuration of the trusted JWT issuers and their claim mappings. It comes from `--authentication-config
 * FILE` (a Kubernetes AuthenticationConfiguration), or from the `--oidc-*` flags, which configure a single
 * issuer.
 */
import { Type } from 'typebox';
import { firstLineOf } from '../../../../lib/errors.ts';
import { isHttpsUrl } from '../../../../lib/https-url.ts';
import { type LoginSettings, loginProblems } from '../../../../lib/login-settings.ts';
import { closedObject, list, oneOf, optional, stringMap, text } from '../../../kinds/shapes.ts';
import { ApiError, type Cause } from '../../../meta/api-error.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { compileSchema } from '../../schema/schema.ts';

/**
 * Specifies how a user attribute, such as the user name, is derived from a token. The source is either one
 * claim of the token plus a prefix, or a CEL expression over `claims`.
 */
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

/** One entry of the `jwt` list in an AuthenticationConfiguration, with the same fields as in Kubernetes. */
export interface IssuerConfig {
  issuer: {
    url: string;
    discoveryURL?: string;
    /** The PEM-encoded CA certificate used to verify the issuer's HTTPS server. */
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
  /** A Gantry extension. Only the dashboard reads `clientSecret`; the other settings are public. */
  login?: LoginSettings & { clientSecret?: string };
  /**
   * The accepted signing algorithms. Set only by `--oidc-signing-algs`; issuers from a configuration file
   * accept all safe algorithms.
   */
  algorithms?: string[];
}

const cel = (what: string) => text(`A CEL expression over the token's claims that returns ${what}.`);
const source = (what: string) =>
  closedObject({
    claim: optional(text(`The claim that contains ${what}.`)),
    prefix: optional(
      text('A prefix that is added to each value. Required if claim is set, but may be empty.'),
    ),
    expression: optional(cel(what)),
  });

const schema = compileSchema(
  closedObject({
    apiVersion: oneOf(
      ['apiserver.config.k8s.io/v1', 'apiserver.config.k8s.io/v1beta1', 'apiserver.config.k8s.io/v1alpha1'],
      'The API version of the configuration format.',
    ),
    kind: oneOf(
      ['AuthenticationConfiguration'],
      'The kind of this file; must be AuthenticationConfiguration.',
    ),
    jwt: list(
      closedObject({
        issuer: closedObject({
          url: text('The HTTPS URL of the issuer. It must equal the iss claim of the tokens.'),
          discoveryURL: optional(
            text(
              'The URL of the OIDC discovery document, if it is not at the standard path under the issuer URL.',
            ),
          ),
          certificateAuthority: optional(
            text("The PEM-encoded CA certificate used to verify the issuer's HTTPS server."),
          ),
          audiences: Type.Array(
            text('An accepted audience. The aud claim must contain at least one accepted audience.'),
            { minItems: 1 },
          ),
          audienceMatchPolicy: optional(
            oneOf(
              ['MatchAny'],
              'How audiences are matched. With MatchAny, one matching audience is sufficient.',
            ),
          ),
        }),
        claimValidationRules: optional(
          Type.Array(
            closedObject({
              claim: optional(text('The name of a claim that must equal requiredValue.')),
              requiredValue: optional(text('The value that the claim must have.')),
              expression: optional(cel('true if the token is acceptable')),
              message: optional(text('The error message to return when the token fails this rule.')),
            }),
          ),
        ),
        claimMappings: closedObject({
          username: source('the user name'),
          groups: optional(source("the user's groups")),
          uid: optional(source("the user's UID")),
          extra: optional(
            Type.Array(
              closedObject({
                key: text("The key of an attribute to add to the user's extra information."),
                valueExpression: cel('the value of the extra attribute'),
              }),
            ),
          ),
        }),
        userValidationRules: optional(
          Type.Array(
            closedObject({
              expression: text(
                'A CEL expression that validates the user produced by claimMappings. It must return true.',
              ),
              message: optional(text('The error message to return when the user fails this rule.')),
            }),
          ),
        ),
        login: optional(
          closedObject({
            clientSecret: optional(text("The client secret for the dashboard's login.")),
            scopes: optional(Type.Array(text('A scope to request.'))),
            redirectUrl: optional(text('The loopback URL at which gantry login receives the redirect.')),
            parameters: optional(stringMap('Additional parameters of the authorization request.')),
          }),
        ),
      }),
      'The JWT issuers whose tokens the API server accepts.',
    ),
  }),
);

/**
 * Parses and validates an AuthenticationConfiguration. `file` is the file name used in error messages. Throws
 * ApiError BadRequest with the path of each invalid field.
 */
export async function readIssuers(content: string, file: string): Promise<IssuerConfig[]> {
  const { default: yaml } = await import('yaml');
  let value: unknown;
  try {
    value = yaml.parse(content);
  } catch (error) {
    throw new ApiError('BadRequest', `${file} is not valid YAML: ${firstLineOf(error)}`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new ApiError('BadRequest', `${file} must contain an AuthenticationConfiguration`);
  const unknown = schema.unknownFields(value as AnyObject);
  const causes = [
    ...unknown.map(({ path }): Cause => ({ field: path, message: 'unknown field' })),
    ...schema.validate(value as AnyObject),
  ];
  const issuers = (value as { jwt?: IssuerConfig[] }).jwt ?? [];
  if (causes.length === 0) causes.push(...issuers.flatMap(issuerCauses), ...duplicateIssuerCauses(issuers));
  if (causes.length > 0) throw invalid(file, causes);
  return issuers;
}

export function invalid(file: string, causes: readonly Cause[]): ApiError {
  const lines = causes.map(({ field, message }) => `${field}: ${message}`);
  return new ApiError('BadRequest', `${file}: ${lines.join('; ')}`, { causes: [...causes] });
}

function issuerCauses(
  { issuer, claimMappings, claimValidationRules = [], login = {} }: IssuerConfig,
  at: number,
): Cause[] {
  const path = `jwt[${at}]`;
  const causes: Cause[] = [];
  const addCause = (field: string, message: string): void =>
    void causes.push({ field: `${path}.${field}`, message });
  for (const field of ['url', 'discoveryURL'] as const)
    if (issuer[field] !== undefined && !isHttpsUrl(issuer[field]))
      addCause(`issuer.${field}`, 'must be an https URL');
  for (const field of ['username', 'groups', 'uid'] as const) {
    const { claim, prefix, expression } = claimMappings[field] ?? { expression: '-' };
    if ((claim === undefined) === (expression === undefined))
      addCause(`claimMappings.${field}`, 'must have either a claim or an expression');
    else if (claim !== undefined && prefix === undefined && field !== 'uid')
      addCause(`claimMappings.${field}.prefix`, 'is required when claim is set; use "" for no prefix');
  }
  for (const [index, { claim, expression }] of claimValidationRules.entries())
    if ((claim === undefined) === (expression === undefined))
      addCause(`claimValidationRules[${index}]`, 'must have either a claim or an expression');
  for (const { setting, message } of loginProblems(login)) addCause(`login.${setting}`, message);
  return causes;
}

function duplicateIssuerCauses(issuers: readonly IssuerConfig[]): Cause[] {
  const urls = issuers.map(({ issuer }) => issuer.url);
  return urls.flatMap((url, at) =>
    urls.indexOf(url) === at
      ? []
      : [{ field: `jwt[${at}].issuer.url`, message: 'duplicates the URL of another issuer' }],
  );
}

/** The `--oidc-*` command-line flags, as parsed by commander. */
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

/**
 * Builds an issuer configuration from the `--oidc-*` flags, or returns undefined if no issuer is configured.
 * `ca` is the content of `--oidc-ca-file`. Throws a RangeError that names the invalid flag.
 */
export function issuerOfFlags(flags: OidcFlags, ca?: string): IssuerConfig | undefined {
  const { oidcIssuerUrl: url, oidcClientId: clientId } = flags;
  if (url === undefined && clientId === undefined) return undefined;
  if (!url || !clientId)
    throw new RangeError('--oidc-issuer-url and --oidc-client-id must be specified together');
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
