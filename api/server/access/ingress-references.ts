/** Determines which Secrets the ingress proxies may read. */

import { type KindNames, names } from '../../kinds/names.ts';
import { classNameOf, ingressController, proxyMetricsSecret } from '../../kinds/networking/ingress-names.ts';
import { interpretIngress } from '../../kinds/networking/ingress-settings.ts';
import type { Ingress, IngressClass } from '../../kinds/resources.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { isGranted } from './authorize.ts';
import { isNamedByGateway } from './gateway-references.ts';
import type { Grants } from './grants.ts';

/** A proxy may read its metrics Secret, those of the Ingresses and Gateways that it serves, and those that RBAC grants. */
export function isHiddenFromProxy(
  { cache, grants }: { cache: WatchCache; grants: Grants },
  user: User,
  { kind, namespace = '', name }: { kind: KindNames; namespace: string | undefined; name: string },
): boolean {
  if (kind.group !== '' || kind.plural !== 'secrets') return false;
  return !(
    (namespace === proxyMetricsSecret.namespace && name === proxyMetricsSecret.name) ||
    isNamedByIngress(cache, namespace, name) ||
    isNamedByGateway(cache, namespace, name) ||
    isGranted({ user, verb: 'get', group: '', resource: 'secrets', namespace, name }, grants)
  );
}

function isNamedByIngress(cache: WatchCache, namespace: string, secret: string): boolean {
  const classes = cache.kind(names.IngressClass);
  for (const ingress of cache.kind(names.Ingress).list({ namespace })) {
    const { className, secrets } = ingress.fact(ingressReferences);
    const isOwn = classes.get(className)?.fact(controllerOf) === ingressController;
    if (isOwn && secrets.includes(secret)) return true;
  }
  return false;
}

/** Whether Gantry's proxies serve the class of this Ingress. */
export function isOwnIngress(cache: WatchCache, ingress: AnyObject): boolean {
  const className = classNameOf(ingress as Ingress);
  return cache.kind(names.IngressClass).get(className)?.fact(controllerOf) === ingressController;
}

function ingressReferences(object: AnyObject): { className: string; secrets: (string | undefined)[] } {
  const ingress = object as Ingress;
  const { basicAuth } = interpretIngress(ingress).settings;
  return {
    className: classNameOf(ingress),
    secrets: [...(ingress.spec?.tls ?? []).map(({ secretName }) => secretName), basicAuth?.secret],
  };
}

function controllerOf(object: AnyObject): string | undefined {
  return (object as IngressClass).spec?.controller;
}
