/** `gantry expose`: makes a workload reachable over HTTP from outside the cluster, at a host name. */

import {
  acmeRecord,
  automatic,
  automaticSecret,
  certificateAnnotation,
} from '../../api/kinds/certificates/certificate-names.ts';
import { isLocalhostName, withLocalPort } from '../../api/kinds/networking/localhost.ts';
import { ConfigMap, Ingress, Secret, Service } from '../../api/kinds/resources.ts';
import { hasReason, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { urlsOf } from '../../operations/apps/urls.ts';
import { retryOnConflict } from '../../operations/objects/conflict-retry.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import type { CommandContext, CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import { localUrlsOf } from '../output/local-urls.ts';
import { type ExposeOptions, ingressSpec, serviceFor, serviceOf } from './plan-exposure.ts';

const fieldManager = 'gantry';

export const expose: CommandFunction<Partial<ExposeOptions>> = async (context, args, options) => {
  const { host } = options;
  if (!host) throw new UsageError('--host is required, for example --host shop.example');
  const session = await context.session();
  return eachReported(context, await namedObjects(args, session), async (target) => {
    for (const done of await exposeOne(context, target, { ...options, host })) context.io.out(`${done}\n`);
  });
};

/** Creates the Service if needed and creates or updates the Ingress. Returns the lines to print. */
async function exposeOne(
  context: CommandContext,
  { resource, key }: Located,
  options: ExposeOptions,
): Promise<string[]> {
  const { client } = await context.session();
  const object = (await client.get(resource, key)) as AnyObject;
  const { namespace = '', name } = key;
  const done: string[] = [];
  const isService = resource.kind === Service.kind && resource.group === Service.group;
  let service = isService
    ? (object as Service)
    : serviceOf(object, (await client.list(Service, { namespace })).items);
  if (!service) {
    const spec = serviceFor(object, options);
    service = await client.create(Service, { metadata: { name, namespace }, spec } as never, {
      fieldManager,
    });
    done.push(`service/${name} created`);
  }
  const isOwn = options.tls === automatic && !(await isSecret({ namespace, name: automatic }, client));
  const tls = isOwn ? automaticSecret(options.host) : options.tls;
  const readIngress = () => client.get(Ingress, { namespace, name }).catch(undefinedIfNotFound);
  const ingress = await retryOnConflict(readIngress, async (known) => {
    const spec = ingressSpec(
      known?.spec,
      { service, workload: object },
      { ...options, ...(tls ? { tls } : {}) },
    );
    const annotations = {
      ...known?.metadata.annotations,
      ...(isOwn ? { [certificateAnnotation]: automatic } : {}),
    };
    const metadata = { ...(known?.metadata ?? { name, namespace }), annotations };
    const written = known
      ? await client.update(Ingress, { ...known, metadata, spec }, { fieldManager })
      : await client.create(Ingress, { metadata, spec } as never, { fieldManager });
    done.push(`ingress/${name} ${known ? 'changed' : 'created'}`);
    return written;
  });
  done.push(...(await urlLines(context, ingress, options)));
  return isOwn ? [...done, await certificateIssuerHint(name, options.host, client)] : done;
}

/** Returns the URL of the host, unless it is a wildcard. */
async function urlLines(
  context: CommandContext,
  ingress: Ingress,
  { host, path = '/' }: ExposeOptions,
): Promise<string[]> {
  const origin = urlsOf([ingress]).find((url) => url.endsWith(`//${host}`));
  if (!origin) return [];
  const url = `${origin}${path === '/' ? '' : path}`;
  const [local] = await localUrlsOf(context, [ingress]);
  if (!local) return [url];
  if (!isLocalhostName(host))
    return [`to open it in a browser on this machine, use --host ${host.split('.')[0]}.localhost`];
  return [
    local.urls.length > 0
      ? withLocalPort(url, local.urls)
      : "it has no port on localhost; see 'gantry status'",
  ];
}

/**
 * Returns whether the Secret exists. This is needed for `--tls auto`: if a Secret named "auto" exists, the
 * flag refers to that Secret and does not request an automatic certificate.
 */
async function isSecret(key: ObjectKey, client: Client): Promise<boolean> {
  const found = await client.get(Secret, key).catch(undefinedIf('NotFound', 'Forbidden'));
  return found !== undefined;
}

async function certificateIssuerHint(ingress: string, host: string, client: Client): Promise<string> {
  const progress = `run "gantry describe ingress ${ingress}" to see the status of its certificate`;
  const ownCa = `${progress}; the certificate is issued by the cluster's ingress CA, so clients must trust the CA certificate that "gantry certificate root" prints`;
  if (isLocalhostName(host)) return ownCa;
  try {
    const { data = {} } = await client.get(ConfigMap, acmeRecord);
    return `${progress}; the certificate is issued by the ACME server at ${data['directory']}`;
  } catch (error) {
    // If the user may not read the ACME ConfigMap, return the progress message without naming the
    // certificate's issuer.
    if (hasReason(error, 'Forbidden')) return progress;
    if (!hasReason(error, 'NotFound')) throw error;
    return ownCa;
  }
}
