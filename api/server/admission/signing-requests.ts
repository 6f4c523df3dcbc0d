/** Requests for certificates: who asks is who sent them, and only who may approve for a signer does so. */
import {
  almightyGroups,
  forbiddenGroup,
  kubernetesSigners,
  vouchedHosts,
  vouchFor,
} from '../../kinds/certificates/signers.ts';
import type { SigningRequest } from '../../kinds/certificates/signing-request.ts';
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { nodeNameOf } from '../user.ts';

/** A new one. Whatever it says of the user is replaced. */
export function admitSigningRequest(call: Call, object: AnyObject): void {
  const { user } = call;
  vouchFor(object.metadata, hostsOf(call));
  const { uid: _uid, ...spec } = object.spec ?? {};
  refuseAlmighty(spec);
  const { name: username, uid, groups } = user;
  object.spec = { ...spec, username, groups: [...groups], ...(uid === undefined ? {} : { uid }) };
}

/**
 * The name of the node that asks, and the address that it asks from. Not those by which clients know this server, as behind a
 * proxy: a certificate for them would do to pass for it.
 */
function hostsOf({ user, request, backend }: Call): string[] {
  const node = nodeNameOf(user);
  if (node === undefined) return [];
  return [node, request.remoteAddress ?? ''].filter(
    (host) => host !== '' && !backend.certificates.isOwnHost(host),
  );
}

/**
 * As Kubernetes' CertificateSubjectRestriction. The request is not taken apart: in all texts that a certificate can have, the
 * name of the group stands as it is, or in two bytes a letter.
 */
function refuseAlmighty({ signerName, request }: Record<string, unknown>): void {
  if (signerName !== kubernetesSigners.client) return;
  const [, body = ''] =
    /-----BEGIN[^-]*-----([^-]*)/.exec(Buffer.from(String(request), 'base64').toString()) ?? [];
  const der = Buffer.from(body, 'base64');
  const group = almightyGroups.find(
    (each) => der.includes(each) || der.includes(Buffer.from(each, 'utf16le').swap16()),
  );
  if (group !== undefined) throw new ApiError('Forbidden', forbiddenGroup(group));
}

/** A change of one that is there. What this server has vouched for stays as it is. */
export function admitRequestChange(call: Call, object: AnyObject, old: AnyObject): void {
  vouchFor(object.metadata, vouchedHosts(old.metadata));
  const { subresource } = call.path;
  if (subresource === 'approval') requireSigner(call, old, 'approve');
  if (subresource === 'status') requireSigner(call, old, 'sign');
}

/** `verb`: what the signer's users may do: approve requests, or sign them. */
function requireSigner(call: Call, object: AnyObject, verb: 'approve' | 'sign'): void {
  const { signerName } = (object as unknown as SigningRequest).spec;
  if (maySign(call, signerName, verb)) return;
  const { path } = call;
  const { group } = names.CertificateSigningRequest;
  throw new ApiError(
    'Forbidden',
    `certificatesigningrequests.${group} ${JSON.stringify(path.name)} is forbidden: user not permitted to ${verb} requests with signerName ${JSON.stringify(signerName)}`,
  );
}

export function maySign(
  { user, backend: { grants } }: Pick<Call, 'user' | 'backend'>,
  signerName: string,
  verb: 'approve' | 'sign',
): boolean {
  const [domain] = signerName.split('/');
  const { group } = names.CertificateSigningRequest;
  return [signerName, `${domain}/*`].some(
    (name) => authorize({ user, verb, group, resource: 'signers', name }, grants).allowed,
  );
}
