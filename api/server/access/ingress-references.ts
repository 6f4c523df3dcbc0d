/**
 * Returns whether the ingress proxies may read the Secret. They may if an Ingress references the Secret for
 * TLS or basic authentication, and Gantry implements the class of that Ingress.
 */

import { names } from '../../kinds/names.ts';
import { classNameOf, ingressController, proxyMetricsSecret } from '../../kinds/networking/ingress-names.ts';
import { interpretIngress } from '../../kinds/networking/ingress-settings.ts';
import type { Ingress, IngressClass } from '../../kinds/resources.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export function isNamedByIngress(cache: WatchCache, namespace: string | undefined, secret: string): boolean {
  if (namespace === undefined) return false;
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

export function isProxyMetricsSecret(namespace: string | undefined, name: string): boolean {
  return namespace === proxyMetricsSecret.namespace && name === proxyMetricsSecret.name;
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
