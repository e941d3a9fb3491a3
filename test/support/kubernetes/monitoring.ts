/** Real Prometheus, configured from the ServiceMonitors and the PrometheusRule in a namespace. */
import fs from 'node:fs';
import path from 'node:path';
import { type Loose, listAt, mapAt, textAt } from '../../../src/model/schema/paths.ts';
import { type Prometheus, promtool, runPrometheus } from '../prometheus.ts';
import type { Installation } from './installation.ts';
import { installOnce, run } from './tools.ts';

const VERSION = 'v0.92.1';

/** Returns the files of the Prometheus Operator's CRDs. */
export async function installMonitoring(): Promise<readonly string[]> {
  promtool(['--version']);
  const names = ['servicemonitors', 'prometheusrules'].map((kind) => `monitoring.coreos.com_${kind}.yaml`);
  const directory = await installOnce(`prometheus-operator-${VERSION}`, async (cwd) => {
    fs.mkdirSync(cwd);
    const module = `github.com/prometheus-operator/prometheus-operator@${VERSION}`;
    const { Dir } = JSON.parse(await run('go', ['mod', 'download', '-json', module], { cwd }));
    for (const name of names)
      fs.copyFileSync(path.join(Dir, 'example/prometheus-operator-crd', name), path.join(cwd, name));
  });
  return names.map((name) => path.join(directory, name));
}

/** The addresses behind the named port of the Services that a ServiceMonitor selects. */
async function targetsOf(belay: Installation, monitor: Loose, port: unknown): Promise<readonly string[]> {
  const labels = Object.entries(mapAt(monitor, 'spec', 'selector', 'matchLabels'));
  const selector = labels.map(([name, value]) => `${name}=${value}`).join(',');
  const { items } = JSON.parse(await belay.kubectl('get', 'endpointslices', '-l', selector, '-o', 'json'));
  return listAt(items).flatMap((slice) =>
    listAt(slice, 'ports')
      .filter((one) => textAt(one, 'name') === port)
      .flatMap((one) =>
        listAt(slice, 'endpoints').map((at) => `${listAt(at, 'addresses')[0]}:${mapAt(one)['port']}`),
      ),
  );
}

/** The Prometheus Operator does not run, so this translates the fields that the chart uses. */
export async function scrapeMonitors(belay: Installation, directory: string): Promise<Prometheus> {
  const files: Record<string, string> = {};
  const jobs: object[] = [];
  for (const monitor of await belay.list<Loose>('servicemonitors'))
    for (const endpoint of listAt(monitor, 'spec', 'endpoints').map((one) => mapAt(one))) {
      const job = `job-${jobs.length}`;
      const [ca, token] = [
        mapAt(endpoint, 'tlsConfig', 'ca', 'configMap'),
        mapAt(endpoint, 'authorization', 'credentials'),
      ];
      if (ca['name'])
        files[`${job}.ca`] = textAt(await belay.get(`cm/${ca['name']}`), 'data', String(ca['key'])) ?? '';
      if (token['name'])
        files[`${job}.token`] = (await belay.secret(String(token['name'])))[String(token['key'])] ?? '';
      jobs.push({
        job_name: job,
        scheme: endpoint['scheme'],
        metrics_path: endpoint['path'],
        honor_labels: endpoint['honorLabels'],
        tls_config: ca['name'] && {
          ca_file: `${job}.ca`,
          server_name: textAt(endpoint, 'tlsConfig', 'serverName'),
        },
        authorization: token['name'] && { credentials_file: `${job}.token` },
        static_configs: [
          {
            targets: await targetsOf(belay, monitor, endpoint['port']),
            labels: { namespace: 'of-the-target' },
          },
        ],
        relabel_configs: listAt(endpoint, 'relabelings').map((rule) => ({
          target_label: textAt(rule, 'targetLabel'),
          replacement: textAt(rule, 'replacement'),
        })),
      });
    }
  const global = { scrape_interval: '5s', evaluation_interval: '5s' };
  return runPrometheus(directory, {
    ...files,
    'alerts.yml': JSON.stringify((await belay.get('prometheusrule/belay')).spec),
    'prometheus.yml': JSON.stringify({ global, rule_files: ['alerts.yml'], scrape_configs: jobs }),
  });
}
