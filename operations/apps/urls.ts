/** Finds the URLs under which a set of objects answers. Pure functions. */
import { isKind } from '../../api/kinds/health/related.ts';
import { HTTPRoute, Ingress } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';

const maxUrls = 100;

export function urlsOf(objects: readonly KubeObject[]): string[] {
  const urls = objects.flatMap((object) => {
    if (isKind(object, HTTPRoute)) return object.spec.hostnames?.map((host) => `http://${host}`) ?? [];
    if (!isKind(object, Ingress)) return [];
    const secured = object.spec?.tls?.flatMap(({ hosts = [] }) => hosts) ?? [];
    const hasTls = (host: string): boolean =>
      secured.includes(host) || secured.includes(host.replace(/^[^.]+/, '*'));
    return (object.spec?.rules ?? []).flatMap(({ host }) =>
      host ? `${hasTls(host) ? 'https' : 'http'}://${host}` : [],
    );
  });
  return [...new Set(urls)].filter((url) => !url.includes('*')).slice(0, maxUrls);
}
