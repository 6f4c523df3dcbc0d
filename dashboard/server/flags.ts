/** The command line of the dashboard process. */
import { Command } from 'commander';

export function dashboardCommand(): Command {
  return new Command('gantry-dashboard')
    .description(
      'Serves the web dashboard on a Unix socket, to which the API server forwards requests for /ui.',
    )
    .requiredOption('--server <url>', 'URL of the API server, such as https://127.0.0.1:6443 (required)')
    .requiredOption('--ca-file <file>', 'CA certificate that verifies the API server (required)')
    .requiredOption(
      '--socket <file>',
      "Unix socket to listen on; must match the API server's --dashboard-socket (required)",
    )
    .option(
      '--authentication-config <file>',
      "the API server's authentication configuration, from which the client secrets are read (default: authentication.yaml next to --ca-file)",
    );
}
