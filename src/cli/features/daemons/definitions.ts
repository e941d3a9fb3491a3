/** The flags of `belay operator`. */
import { type Command, Option } from 'commander';
import { collect } from '../../core/options.ts';

export function operatorCommand(program: Command): void {
  program
    .command('operator')
    .description('run the Kubernetes operator')
    .requiredOption('--image <image>', 'image of database pods')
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
