/**
 * Issues the certificates that tasks use to authenticate each other. The node agent holds the private key and
 * sends a signing request that only names the task. This module decides which identity goes into the
 * certificate: the task's service account and the Services that select the task.
 */
import { serviceCaConfigMap } from '../../../api/kinds/certificates/certificate-names.ts';
import type { SigningRequest } from '../../../api/kinds/certificates/signing-request.ts';
import { Service, Task } from '../../../api/kinds/resources.ts';
import {
  serviceHosts,
  serviceSigner,
  taskOfHost,
  taskSpiffeId,
} from '../../../api/kinds/tasks/service-identity.ts';
import { ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { certificateLifetimeSeconds } from './decide.ts';
import { type ParsedRequest, sign } from './signing.ts';
import { ensureCa } from './workload-ca.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock'>;

const mostSeconds = 86_400;
const longestCommonName = 64;

/**
 * Returns the task that the request is for, or undefined for requests to other signers. Reads from the API
 * server instead of the cache, because the task may have just been bound.
 */
export async function getRequestedTask(
  { spec }: SigningRequest,
  { requested }: Pick<ParsedRequest, 'requested'>,
  client: Context['client'],
): Promise<Task | undefined> {
  const place = spec.signerName === serviceSigner ? taskOfHost(requested.names[0]?.value ?? '') : undefined;
  return place && client.get(Task, place).catch(undefinedIfNotFound);
}

/**
 * Issues the certificate with which a task authenticates to other tasks, and returns it as PEM. Throws
 * ApiError BadRequest if the task has been deleted.
 */
export async function serviceCertificate(
  parsed: ParsedRequest,
  request: SigningRequest,
  { client, clock }: Context,
): Promise<string> {
  const task = await getRequestedTask(request, parsed, client);
  if (!task)
    throw new ApiError('BadRequest', 'the task that the certificate was requested for no longer exists');
  const { namespace, name } = task.metadata;
  const { items } = await client.list(Service, { namespace });
  const hosts = serviceHosts(task, items);
  const names = [
    ...hosts.map((value) => ({ type: 'dns' as const, value })),
    { type: 'url' as const, value: taskSpiffeId(task) },
  ];
  const authority = await ensureCa(
    { record: serviceCaConfigMap, title: 'Gantry services' },
    { client, clock },
  );
  return sign({ ...parsed, requested: { ...parsed.requested, names } }, authority, {
    usages: request.spec.usages ?? [],
    seconds: certificateLifetimeSeconds(request.spec, mostSeconds),
    nowMs: clock.now(),
    commonName: name.slice(0, longestCommonName),
  });
}
