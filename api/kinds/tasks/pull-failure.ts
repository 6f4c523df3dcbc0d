/**
 * The causes of a failed image pull, and what to do about each. The node agent determines the cause, and reports it in
 * the container's status for `gantry why` and `gantry doctor --test`. Pure functions.
 */

export const pullFailureCauses = [
  'Offline',
  'DNSUnavailable',
  'HostNotFound',
  'HostUnreachable',
  'ProxyFailed',
  'CertificateUntrusted',
  'TLSFailed',
  'LoginRequired',
  'LoginRejected',
  'LoginUnreadable',
  'PullSecretRejected',
  'RateLimited',
  'ImageNotFound',
  'RegistryUnavailable',
] as const;
export type PullFailureCause = (typeof pullFailureCauses)[number];

export interface PullFailure {
  cause: PullFailureCause;
  image: string;
  /** The host that failed: the registry, or its mirror, token service or blob storage. */
  host: string;
  localCluster?: boolean;
}

export interface PullExplanation {
  problem: string;
  advice: string;
}

export function explainPullFailure({ cause, image, host, localCluster }: PullFailure): PullExplanation {
  const machine = localCluster ? 'your machine' : 'the node';
  const logIn = localCluster ? "run 'docker login' for that registry" : 'add a login to imagePullSecrets';
  const start = localCluster ? "'gantry up'" : "'gantry server' or 'gantry join'";
  const useProxy = `if the network needs a proxy, run ${start} again with HTTPS_PROXY set`;
  const texts: Record<PullFailureCause, [problem: string, advice: string]> = {
    Offline: [
      `the cluster is offline, so it cannot reach ${host}`,
      `copy the image into the cluster with 'gantry image copy ${image}', or connect the cluster with 'gantry up --offline=false'`,
    ],
    DNSUnavailable: [
      `no DNS server resolves ${host}`,
      `check that ${machine} is online and that its DNS servers respond; ${useProxy}`,
    ],
    HostNotFound: [
      `DNS has no address for ${host}`,
      `check the spelling of the registry, and whether ${machine} needs a VPN to resolve it; ${useProxy}`,
    ],
    HostUnreachable: [
      `no working route leads to ${host}`,
      `check the network connection, VPN and firewall of ${machine}; ${useProxy}`,
    ],
    ProxyFailed: [
      `the HTTP proxy did not open a connection to ${host}`,
      `allow that host in the proxy, or correct HTTPS_PROXY or NO_PROXY and run ${start} again`,
    ],
    CertificateUntrusted: [
      `the TLS certificate of ${host} is signed by an unknown CA`,
      `add the CA of the registry, or of a proxy that inspects TLS, to the trust store of ${machine}, as with update-ca-certificates`,
    ],
    TLSFailed: [
      `the TLS handshake with ${host} failed`,
      `check the names and dates in its certificate, and the clock of ${machine}; plain HTTP or a client certificate needs an entry in the agent's --registries file`,
    ],
    LoginRequired: [
      'the registry requires a login, or the repository does not exist',
      `check the image's name, and ${logIn}`,
    ],
    LoginRejected: [
      `the registry refuses the login of ${machine}, or the repository does not exist`,
      `check the image's name, and ${logIn}`,
    ],
    LoginUnreadable: [
      'the registry requires a login, and a Docker config file or credential helper of your machine failed',
      `see logs/supervisor.log in the cluster's directory, or ${logIn}`,
    ],
    PullSecretRejected: [
      'the registry refuses the login in imagePullSecrets, or the repository does not exist',
      "check the image's name, and update the Secret",
    ],
    RateLimited: [
      `the rate limit of ${host} is exceeded`,
      `wait for the agent to retry, configure a mirror, or ${logIn}, which usually raises the limit`,
    ],
    ImageNotFound: ['the registry has no such image', "correct the image's name or tag, or push the image"],
    RegistryUnavailable: [
      `${host} refuses connections or reports an error`,
      'check the port, that the registry is running, and that no firewall rejects the connection',
    ],
  };
  const [problem, advice] = texts[cause];
  return { problem, advice };
}
