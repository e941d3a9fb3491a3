/** Runs the packaged Argo CD health checks with gopher-lua, the interpreter that Argo CD embeds. Needs `go`. */
import { parse } from 'yaml';
import { textAt } from '../../../src/model/schema/paths.ts';
import { run } from '../kubernetes/tools.ts';
import { packaged } from '../prometheus.ts';

export interface ArgoHealth {
  readonly status: string;
  readonly message?: string;
}

export const installLua = (): Promise<string> => run('go', ['mod', 'download'], { cwd: import.meta.dirname });

export async function argoHealth(objects: readonly unknown[]): Promise<readonly ArgoHealth[]> {
  const { data } = parse(packaged('argocd/argocd-cm.yaml'));
  const cases = objects.map((object) => {
    const [group] = textAt(object, 'apiVersion')?.split('/') ?? [];
    const script = data[`resource.customizations.health.${group}_${textAt(object, 'kind')}`];
    if (script === undefined) throw new Error(`${textAt(object, 'kind')} has no health check`);
    return { script, object };
  });
  return JSON.parse(
    await run('go', ['run', '.'], { input: JSON.stringify(cases), cwd: import.meta.dirname }),
  );
}
