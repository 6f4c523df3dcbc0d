/**
 * The Kubernetes CEL library `authorizer`, which lets expressions check the permissions of the requesting
 * user.
 */
import type { Environment } from '@marcbachmann/cel-js';

/** The attributes of an authorization check, for a non-resource path or for a resource. */
export interface AccessAttributes {
  verb: string;
  path?: string;
  group: string;
  resource: string;
  subresource?: string;
  namespace?: string;
  name?: string;
  /** The service account to check, instead of the requesting user. */
  serviceAccount?: { namespace: string; name: string };
}

type Decide = (right: AccessAttributes) => { allowed: boolean; reason: string };

class Decision {
  readonly allowed: boolean;
  readonly reason: string;

  constructor({ allowed, reason }: { allowed: boolean; reason: string }) {
    this.allowed = allowed;
    this.reason = reason;
  }
}

class RightsCheck {
  readonly decide: Decide;
  readonly right: Omit<AccessAttributes, 'verb'>;

  constructor(decide: Decide, right: Omit<AccessAttributes, 'verb'>) {
    this.decide = decide;
    this.right = right;
  }

  with(more: Partial<AccessAttributes>): RightsCheck {
    return new RightsCheck(this.decide, { ...this.right, ...more });
  }
}

export class Authorizer {
  readonly decide: Decide;
  readonly requestResource: RightsCheck;

  /**
   * Creates the `authorizer` variable for CEL expressions. The parameter `requested` is the resource that the
   * admission request targets.
   */
  constructor(decide: Decide, requested: Omit<AccessAttributes, 'verb'>) {
    this.decide = decide;
    this.requestResource = new RightsCheck(decide, requested);
  }
}

export function authorizerLibrary(environment: Environment): void {
  const member = (name: 'subresource' | 'namespace' | 'name') =>
    environment.registerFunction(
      `RightsCheck.${name}(string): RightsCheck`,
      (check: RightsCheck, text: string) => check.with({ [name]: text }),
    );
  environment
    .registerType('Decision', { ctor: Decision, fields: {} })
    .registerType('RightsCheck', { ctor: RightsCheck, fields: {} })
    .registerType('Authorizer', { ctor: Authorizer, fields: { requestResource: 'RightsCheck' } })
    .registerFunction(
      'Authorizer.serviceAccount(string, string): Authorizer',
      ({ decide, requestResource }: Authorizer, namespace: string, name: string) =>
        new Authorizer(
          (right) => decide({ serviceAccount: { namespace, name }, ...right }),
          requestResource.right,
        ),
    )
    .registerFunction(
      'Authorizer.path(string): RightsCheck',
      ({ decide }: Authorizer, path: string) => new RightsCheck(decide, { path, group: '', resource: '' }),
    )
    .registerFunction(
      'Authorizer.group(string): RightsCheck',
      ({ decide }: Authorizer, group: string) => new RightsCheck(decide, { group, resource: '' }),
    )
    .registerFunction('RightsCheck.resource(string): RightsCheck', (check: RightsCheck, resource: string) =>
      check.with({ resource }),
    )
    .registerFunction(
      'RightsCheck.check(string): Decision',
      ({ decide, right }: RightsCheck, verb: string) => new Decision(decide({ ...right, verb })),
    )
    .registerFunction('Decision.allowed(): bool', ({ allowed }: Decision) => allowed)
    .registerFunction('Decision.reason(): string', ({ reason }: Decision) => reason)
    .registerFunction('Decision.errored(): bool', () => false)
    .registerFunction('Decision.error(): string', () => '');
  for (const name of ['subresource', 'namespace', 'name'] as const) member(name);
  // RBAC, the only authorizer, grants the same permission whatever the selectors are.
  for (const name of ['fieldSelector', 'labelSelector'])
    environment.registerFunction(`RightsCheck.${name}(string): RightsCheck`, (check: RightsCheck) => check);
}
