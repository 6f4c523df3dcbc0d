/**
 * Returns whether the proxies that serve Gateways may read the Secret. They may if a Gateway references the
 * Secret for TLS, and Gantry implements that Gateway's class. A Gateway in another namespace also needs a
 * ReferenceGrant that allows the reference.
 */
import { gatewayController } from '../../kinds/gateways/gateway-names.ts';
import { certificatesNamedBy } from '../../kinds/gateways/reference-checks.ts';
import { names } from '../../kinds/names.ts';
import type { Gateway, GatewayClass, ReferenceGrant } from '../../kinds/resources.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export function isNamedByGateway(cache: WatchCache, namespace: string, secret: string): boolean {
  const classes = cache.kind(names.GatewayClass);
  const grants = [...cache.kind(names.ReferenceGrant).list({ namespace })].map((each) => each.fact(itself));
  return [...cache.kind(names.Gateway).list()].some((each) => {
    const gateway = each.fact(itself) as Gateway;
    const isOwn = classes.get(gateway.spec.gatewayClassName)?.fact(controllerOf) === gatewayController;
    return (
      isOwn && certificatesNamedBy(gateway, grants as ReferenceGrant[]).includes(`${namespace}/${secret}`)
    );
  });
}

const itself = (object: AnyObject): AnyObject => object;
const controllerOf = (object: AnyObject): string => (object as GatewayClass).spec.controllerName;
