/** Declares the commands that run the control plane, the agents and the operator. */

import { InvalidArgumentError, Option } from 'commander';
import { usage } from '../../../base/error.ts';
import { HOUR, SECOND } from '../../../base/units.ts';
import type { CliCommand } from '../../core/command.ts';
import { collect, parsePriority, parseTimeout } from '../../core/options.ts';
import { withInstallFlags } from '../install/definitions.ts';
import { storeOption, withStore } from '../state/definitions.ts';

function parseQuietPeriod(text: string): number {
  const millis = parseTimeout(text);
  if (millis >= 20 * SECOND && millis <= HOUR) return millis;
  throw new InvalidArgumentError('Expected a duration from 20s to 1h.');
}

const signInFlags = (command: CliCommand): CliCommand =>
  command
    .option(
      '--console-url <url>',
      'URL at which browsers reach the control plane (default: the listen address)',
    )
    .option('--trust-proxy <cidr...>', 'proxies whose X-Forwarded-For header gives the client address')
    .option('--oidc-issuer <url>', 'OpenID Connect provider for console sign-in')
    .option('--oidc-client-id <id>', 'client ID; set its secret in BELAY_OIDC_CLIENT_SECRET')
    .option('--oidc-group <mapping...>', 'GROUP=ROLE, or GROUP=ROLE:NAMESPACE,NAMESPACE')
    .option('--oidc-groups-claim <claim>', 'claim that lists the groups (default: groups)')
    .option(
      '--oidc-scopes <scopes>',
      'scopes to request (default: openid, email and, if the provider supports it, groups)',
    );

const withNetworkFlags = (command: CliCommand): CliCommand =>
  command
    .option(
      '--bind-ip <ip...>',
      'private addresses that members listen on from their next start (default: that of --address)',
    )
    .option('--public-ip <ip...>', 'local addresses for the public routes of exposed databases')
    .option(
      '--private-cidr <cidr...>',
      "ranges that may reach the members' own ports, on a host whose public and private address are the same",
    )
    .option('--public-address <name>', 'hostname that external clients use (default: the first public IP)')
    .addOption(
      new Option(
        '--route-mode <mode>',
        'how public routes are forwarded and filtered (default: auto)',
      ).choices(['auto', 'nftables', 'proxy']),
    );

const withZeropsFlags = (command: CliCommand): CliCommand =>
  command
    .option('--zerops-url <url>', 'API of the Zerops region, such as https://api.app-prg1.zerops.io')
    .option('--zerops-project <id>', 'Zerops project for databases with platform: zerops')
    .option('--zerops-token-file <file>', 'file with the Zerops access token')
    .option('--zerops-public-name <name>', 'DNS name of the public addresses of the Zerops project')
    .option(
      '--zerops-namespaces <list>',
      'namespaces in which the role operator may create and change databases on Zerops',
    )
    .option('--zerops-node <file>', 'Node 26 executable for linux-x64 to deploy (default: the running one)');

const listen = (command: CliCommand): CliCommand =>
  signInFlags(command)
    .option('--listen <host:port>', 'listen address of the API', '127.0.0.1:7717')
    .option('--agent-listen <host:port>', 'listen address for agents (mutual TLS)', '127.0.0.1:7718')
    .option(
      '--maintenance-listen <host:port>',
      'listen address of the YDB-compatible gRPC maintenance API (for ydbops)',
    )
    .option('--maintenance-compat', 'match YDB CMS behaviour on the gRPC endpoint')
    .option(
      '--maintenance-scope <scope...>',
      'the nodes that gRPC clients see: mongodb, mongodb/NAMESPACE/NAME or topology/NAME; prefix TOKEN_NAME= to set it for one token',
    )
    .option('--maintenance-topology <name>', 'the topology that gRPC clients without a scope see')
    .option('--maintenance-step-down', 'step a primary down before granting its lock to a gRPC client')
    .option('--maintenance-tenants', 'show managed databases to gRPC clients as tenants, not storage nodes')
    .option(
      '--maintenance-max-unavailable <limit>',
      'limit on unavailable members and routers of all databases: 5, 10% or 5,10% (default: none)',
    )
    .option(
      '--maintenance-priority <number>',
      "priority of the control plane's own lock requests, from -100 (highest) to 100 (default: 100)",
      parsePriority,
    )
    .option(
      '--incident-quiet-period <duration>',
      'close an incident after this time without a recurrence (default: 5m)',
      parseQuietPeriod,
    )
    .option(
      '--catalog <file|url>',
      'catalog of advisories to use and to read again periodically (default: BELAY_CATALOG, or the one that Belay ships)',
    )
    .addOption(
      new Option('--site <name>', 'site in which the control plane and its store run').env('BELAY_SITE'),
    )
    .option('--no-metric-history', 'store no history of metrics, for example if Prometheus keeps it')
    .addOption(storeOption());

export function upCommand(program: CliCommand): void {
  listen(
    withInstallFlags(withNetworkFlags(program.command('up'))).description(
      'run a control plane and an agent on this machine',
    ),
  )
    .option('--data <dir>', 'data directory (default: ~/.local/share/belay)')
    .option('--bin-dir <dir>', 'directory that contains VERSION/bin/mongod or mongod')
    .option('--simulate', 'run the simulator instead of MongoDB')
    .addOption(
      new Option(
        '--public-url <url...>',
        'URLs at which other hosts join, such as https://db1.example.com:7718; sets the defaults of --agent-listen and --address, and later starts keep all three',
      ).conflicts('container'),
    )
    .option('--address <name>', 'hostname that members on this machine advertise', 'localhost')
    .option('--no-color', 'disable coloured output')
    .option('--apply <file>', 'apply these documents at each start')
    .option(
      '--secrets <dir>',
      'apply the files NAME and NAME.KEY as Secrets at each start (default with --container: /run/secrets)',
    )
    .addOption(
      new Option(
        '--container',
        'run as the main process of a container with one database, on a volume at /var/lib/belay; needs --apply and --address',
      ).conflicts('simulate'),
    )
    .option(
      '--start-from <backup>',
      'with --container, what an empty volume gets: latest, empty, a backup with its oplog, or trial for the latest data without new backups (default: latest)',
    )
    .action(async (o, command) => {
      if (o.startFrom !== undefined && !o.container) throw usage('--start-from needs --container');
      const options = withStore(o, program.io);
      if (o.container) return (await import('./container/start.ts')).runContainer(options, program.io);
      const given = (name: 'agentListen' | 'address'): string | undefined =>
        command.getOptionValueSource(name) === 'default' ? undefined : o[name];
      const addresses = {
        publicUrl: o.publicUrl,
        agentListen: given('agentListen'),
        address: given('address'),
      };
      await (await import('./up.ts')).up(options, addresses, program.io);
    });
}

export function healthCommand(program: CliCommand): void {
  program
    .command('health')
    .description("inside belay up --container, check that the application's user can write")
    .action(async () => (await import('./container/healthSocket.ts')).health(program.io));
}

export function serverCommand(program: CliCommand): void {
  withZeropsFlags(listen(withInstallFlags(program.command('server')).description('run the control plane')))
    .requiredOption('--data <dir>', 'data directory for the store, CA and master key')
    .option('--master-key-file <file>', 'master key file (default: DATA/master.key, created on first start)')
    .option('--tls', 'serve the API over TLS with a certificate from the control-plane CA')
    .option(
      '--tls-cert-file <file>',
      'serve the API over TLS with this PEM certificate chain, reloaded when it changes',
    )
    .option('--tls-key-file <file>', 'private key for --tls-cert-file')
    .option(
      '--tls-san <name...>',
      'more host names or IP addresses for the certificate of --tls, such as a load balancer',
    )
    .option(
      '--ops-manager-bootstrap <dir>',
      'create an Ops Manager API key from the files orgId, publicKey and privateKey',
    )
    .option('--notifications-file <file>', 'YAML file that declares notification destinations')
    .option('--metrics-token-file <file>', 'file with a bearer token that can read only /api/v1/metrics')
    .option(
      '--public-url <url...>',
      'URLs that agents use to reach this control plane (default: the listen address)',
    )
    .action(async (o) => (await import('./processes.ts')).server(withStore(o, program.io)));
}

export function agentCommand(program: CliCommand): void {
  withInstallFlags(withNetworkFlags(program.command('agent')))
    .description('run the agent on a host')
    .requiredOption('--data <dir>', "data directory for members, volumes and the agent's certificate")
    .option('--server <url...>', 'agent endpoints of the control planes (required on first start)')
    .option('--ignore-server <url...>', 'do not connect to these endpoints from the first start')
    .option('--join-token <token>', 'single-use token for the first start (prefer BELAY_JOIN_TOKEN)')
    .option('--ca-fingerprint <sha256>', 'fingerprint of the control-plane CA, printed with the join token')
    .option('--name <name>', 'name of the Host object (default: the hostname at the first start)')
    .option('--address <name>', 'hostname that members on this host advertise (default: the hostname)')
    .option('--bin-dir <dir>', 'directory that contains VERSION/bin/mongod or mongod')
    .option('--label <key=value>', 'label to set on this host', collect, [])
    .action(async (o) => (await import('./processes.ts')).agent(o));
}

/** The variables and default paths are those of the MongoDB Kubernetes operator's pods. */
export function podAgentCommand(program: CliCommand): void {
  const fromEnv = (flags: string, text: string, name: string): Option => new Option(flags, text).env(name);
  withInstallFlags(program.command('pod-agent'))
    .description('run the agent in a database pod; the operator starts it')
    .addOption(fromEnv('--base-url <url>', 'API of the control plane', 'BASE_URL').makeOptionMandatory())
    .addOption(fromEnv('--project <id>', 'project to register with', 'GROUP_ID').makeOptionMandatory())
    .addOption(
      fromEnv('--hostname <name>', "hostname of this pod's process", 'BELAY_HOSTNAME').makeOptionMandatory(),
    )
    .addOption(fromEnv('--pod-uid <uid>', 'uid of this pod', 'BELAY_POD_UID'))
    .addOption(
      fromEnv(
        '--ca-file <file>',
        'CA that signed the certificate of the API',
        'SSL_TRUSTED_MMS_SERVER_CERTIFICATE',
      ),
    )
    .option('--key-file <file>', 'agent key of the project', '/mongodb-automation/agent-api-key/agentApiKey')
    .option('--tls-dir <dir>', 'directory of the certificate files', '/mongodb-automation/tls')
    .option('--data <dir>', 'data directory', '/data')
    .option('--bin-dir <dir>', 'directory that contains VERSION/bin/mongod or mongod')
    .addOption(
      fromEnv('--static', 'install nothing, and ignore binaries in the data directory', 'BELAY_STATIC'),
    )
    .option('--health-file <file>', 'health-status file to write', '/tmp/agent-health-status.json')
    .option('--probe-port <port>', 'port of /healthz, /readyz and /status', '5000')
    .action(async (flags) => (await import('./podAgent.ts')).podAgent(flags));
}

export function operatorCommand(program: CliCommand): void {
  program
    .command('operator')
    .description('run the Kubernetes operator')
    .requiredOption('--image <image>', 'image of database pods')
    .option('--pin-image', 'give all pods that image, even if it is unchecked or interrupts a database')
    .addOption(
      new Option('--image-pull-policy <policy>', 'pull policy of that image').choices([
        'Always',
        'IfNotPresent',
        'Never',
      ]),
    )
    .option('--image-pull-secret <name>', 'pull Secret of database pods (repeatable)', collect, [])
    .option('--pod-template <file>', 'YAML pod template to merge into every database pod')
    .addOption(
      new Option(
        '--default-architecture <name>',
        'for a MongoDB without the annotation mongodb.com/v1.architecture',
      )
        .choices(['static', 'non-static'])
        .env('MDB_DEFAULT_ARCHITECTURE'),
    )
    .option('--watch-namespace <name>', 'namespace to watch (repeatable); all if omitted', collect, [])
    .option('--no-cluster-roles', 'do not watch ClusterMongoDBRoles, which needs a ClusterRole')
    .option('--cluster-domain <domain>', 'default of spec.clusterDomain', 'cluster.local')
    .option('--secrets-dir <dir>', 'read DIR/NAMESPACE/SECRET/KEY in preference to Secrets')
    .option('--kubeconfig <file>', "kubeconfig file (default: the pod's service account)")
    .option('--lease-namespace <name>', "namespace of the leader election Lease (default: the operator's)")
    .option('--lease-name <name>', 'name of the leader election Lease', 'belay-operator')
    .option('--listen <host:port>', 'address of /healthz, /readyz and /metrics', '0.0.0.0:8080')
    .option('--webhook-listen <host:port>', 'address of the admission webhooks', '0.0.0.0:9443')
    .option(
      '--webhook-cert-dir <dir>',
      'directory with tls.crt, tls.key and eviction-token.sha256; enables the webhooks',
    )
    .addOption(
      new Option(
        '--release-config <name>',
        "the chart's ConfigMap with release.yaml; the operator then generates the release's Secrets",
      ).conflicts('webhookCertDir'),
    )
    .action(async (flags) => (await import('./operator.ts')).operator(flags));
}
