/** The command line of the Mesos master process. */
import { Command } from 'commander';
import { defaultNamespace } from '../api/kinds/names.ts';
import type { MesosFlags } from './serve.ts';

export interface MesosProcessFlags extends MesosFlags {
  kubeconfig: string;
  namespace: string;
}

export function mesosCommand(): Command {
  return new Command('gantry-mesos')
    .description('Serves the Mesos API, so that existing Mesos frameworks can run on this cluster.')
    .requiredOption(
      '--kubeconfig <file>',
      'kubeconfig file with the API server address and credentials (required)',
    )
    .option('--listen <ip:port>', 'address to listen on for Mesos framework schedulers', '127.0.0.1:5050')
    .option(
      '--advertise <host>',
      'host name or IP address to advertise to schedulers and other masters (default: the --listen address)',
    )
    .option('--tls-cert <file>', 'TLS certificate file; required unless --listen is a loopback address')
    .option('--tls-key <file>', 'private key file for --tls-cert')
    .option('--credentials <file>', 'Mesos credentials file with the principals and secrets of schedulers')
    .option(
      '--trust-loopback',
      'when --credentials is not set, accept requests from every user and task on this machine, not only from root and the user who started the master',
    )
    .option('--acls <file>', 'Mesos ACL file that specifies which principals may use which roles')
    .option(
      '--operators <principals>',
      'principals that may view all frameworks and drain, reserve or otherwise manage Mesos agents through the operator API (comma-separated)',
    )
    .option('--namespace <name>', 'namespace in which to create frameworks and their tasks', defaultNamespace)
    .option(
      '--region <name>',
      'region of this Mesos master; nodes in other regions are offered only to frameworks with the REGION_AWARE capability',
    )
    .option('--identity <id>', 'identity for leader election (default: a generated ID)');
}
