/** Selects the Ingresses that Gantry serves, and lists the Secrets that they need. Pure functions. */
import { automatic, certificateAnnotation } from '../../../api/kinds/certificates/certificate-names.ts';
import { classNameOf, ingressController } from '../../../api/kinds/networking/ingress-names.ts';
import { interpretIngress } from '../../../api/kinds/networking/ingress-settings.ts';
import type { Ingress, IngressClass } from '../../../api/kinds/resources.ts';

/** Returns the Ingresses whose IngressClass specifies Gantry's controller. */
export function servedIngresses({
  ingresses,
  classes,
}: {
  ingresses: readonly Ingress[];
  classes: readonly IngressClass[];
}): Ingress[] {
  const own = new Set(
    classes.filter(({ spec }) => spec?.controller === ingressController).map(({ metadata }) => metadata.name),
  );
  return ingresses.filter(
    (each) => own.has(classNameOf(each)) && each.metadata.deletionTimestamp === undefined,
  );
}

export function usesAutomaticCertificate({ metadata }: Ingress): boolean {
  return metadata.annotations?.[certificateAnnotation] === automatic;
}

/** Returns the `namespace/name` of each TLS Secret that the Ingress references. */
export function secretsOf({ metadata: { namespace }, spec }: Ingress): string[] {
  return (spec?.tls ?? []).flatMap(({ secretName }) => (secretName ? [`${namespace}/${secretName}`] : []));
}

/** Returns the `namespace/name` of the Secret with the Ingress's users and passwords, if it has one. */
export function authSecretsOf(ingress: Ingress): string[] {
  const { basicAuth } = interpretIngress(ingress).settings;
  return basicAuth ? [`${ingress.metadata.namespace}/${basicAuth.secret}`] : [];
}
