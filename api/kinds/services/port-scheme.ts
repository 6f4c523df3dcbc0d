/** Guesses the scheme of the URL that commands print for a port of a Service. */
import type { Service } from './service-schema.ts';

/** The ports of mail, SSH, DNS, databases and brokers. Other TCP ports are assumed to serve HTTP. */
const otherProtocols = [
  22, 25, 53, 587, 1025, 1433, 1883, 2181, 3306, 4222, 5432, 5672, 6379, 9042, 9092, 11_211, 27_017,
];

export function schemeOf({
  protocol,
  port,
  targetPort = port,
  appProtocol,
}: NonNullable<Service['spec']['ports']>[number]): string {
  // A name with a prefix, such as kubernetes.io/h2c, is not a scheme.
  if (appProtocol && /^[a-z][\w.+-]*$/i.test(appProtocol)) return appProtocol;
  const number = Number(targetPort) || port;
  if (protocol !== 'TCP' || otherProtocols.includes(number)) return protocol.toLowerCase();
  return number % 1000 === 443 ? 'https' : 'http';
}
