/** `gantry expose`: makes a workload reachable from outside by HTTP, under the name of a host. */
import {
  acmeRecord,
  automatic,
  certificateAnnotation,
} from '../../api/kinds/certificates/certificate-names.ts';
import { ConfigMap, Ingress, Secret, Service } from '../../api/kinds/resources.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type Located, namedObjects } from '../../operations/objects/object-source.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported } from '../output/failure.ts';
import type { Session } from '../session.ts';
import { automaticSecret, type ExposeOptions, ingressSpec, serviceFor, serviceOf } from './plan-exposure.ts';

const fieldManager = 'gantry';

export const expose: CommandFunction<Partial<ExposeOptions>> = async (context, args, options) => {
  const { host } = options;
  if (!host) throw new UsageError('say under which name: --host shop.example');
  const session = await context.session();
  return eachReported(context, await namedObjects(args, session), async (target) => {
    for (const done of await exposeOne(session, target, { ...options, host })) context.io.out(`${done}\n`);
  });
};

/** What was done, a line each. */
async function exposeOne(
  { client }: Session,
  { resource, key }: Located,
  options: ExposeOptions,
): Promise<string[]> {
  const object = (await client.get(resource, key)) as AnyObject;
  const { namespace = '', name } = key;
  const done: string[] = [];
  const isService = resource.kind === Service.kind && resource.group === Service.group;
  let service = isService
    ? (object as unknown as Service)
    : serviceOf(object, (await client.list(Service, { namespace })).items);
  if (!service) {
    const spec = serviceFor(object, options);
    service = await client.create(Service, { metadata: { name, namespace }, spec } as never, {
      fieldManager,
    });
    done.push(`service/${name} created`);
  }
  const known = await client.get(Ingress, { namespace, name }).catch(undefinedIfNotFound);
  const isOwn = options.tls === automatic && !(await isSecret({ namespace, name: automatic }, client));
  const tls = isOwn ? automaticSecret(options.host) : options.tls;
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
  if (known) await client.update(Ingress, { ...known, metadata, spec }, { fieldManager });
  else await client.create(Ingress, { metadata, spec } as never, { fieldManager });
  done.push(`ingress/${name} ${known ? 'changed' : 'created'}`);
  return isOwn ? [...done, await whoSigns(name, client)] : done;
}

/** Somebody may have had a Secret of this name before the word meant anything. */
async function isSecret(key: ObjectKey, client: Client): Promise<boolean> {
  const found = await client.get(Secret, key).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound', 'Forbidden')) throw error;
    return undefined;
  });
  return found !== undefined;
}

async function whoSigns(ingress: string, client: Client): Promise<string> {
  const progress = `"gantry describe ingress ${ingress}" says how far its certificate is`;
  try {
    const { data = {} } = await client.get(ConfigMap, acmeRecord);
    return `${progress}, which ${data['directory']} signs`;
  } catch (error) {
    // Who may not read it is told by the Ingress.
    if (hasReason(error, 'Forbidden')) return progress;
    if (!hasReason(error, 'NotFound')) throw error;
    return `${progress}; the cluster's own authority signs, which clients trust by what "gantry certificate root" prints`;
  }
}
