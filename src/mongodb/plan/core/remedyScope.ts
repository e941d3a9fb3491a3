/** Formats remedies and commands for `belay` or for `kubectl`, whichever addresses the database. */
import { belay } from '../../../base/commandLine.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { type Remedy, type RemedyScope, remedyCommand, remedyText } from '../../../model/remedies/remedy.ts';
import { namesPbm } from './activity/backup.ts';
import type { Block } from './decisions.ts';
import type { Desired } from './types.ts';

export function scopeOf({ namespace, name, kubernetes, deleting }: Desired): RemedyScope {
  if (kubernetes === undefined || deleting !== null) return { namespace, name };
  // A pod's hostname is POD.SERVICE.NAMESPACE.svc.DOMAIN. A project may belong to another Belay namespace.
  const [, , inHostname, svc] = kubernetes.groups[0]?.processes[0]?.hostname.split('.') ?? [];
  return { namespace, name, kubernetesNamespace: (svc === 'svc' && inHostname) || namespace };
}

/** The command that ends a suspension. */
export function resumeText(desired: Desired): string {
  const { namespace, name, kubernetesNamespace } = scopeOf(desired);
  return kubernetesNamespace === undefined
    ? belay(namespace, 'resume', name)
    : kubectl(
        kubernetesNamespace,
        'patch',
        'mongodb',
        name,
        '--type=merge',
        '-p',
        '{"spec":{"suspend":false}}',
      );
}

/** The command that takes a backup. */
export const backUpText = (desired: Desired, snapshot = false): string | null =>
  remedyCommand(
    {
      action: 'CreateBackup',
      backupType: snapshot || !namesPbm(desired) ? 'snapshot' : 'logical',
      description: '',
    },
    scopeOf(desired),
  );

/** Only the status adds the remedies for recovering from damage, which need every feature. */
export const ownRemedies = ({ advice }: Block): readonly Remedy[] =>
  advice.flatMap((one) => ('recover' in one ? [] : one));

/** For errors and the results of Operations, which cannot list remedies. */
export const blockText = ({ desired }: { readonly desired: Desired }, block: Block): string =>
  `${block.detail}; ${remedyText(ownRemedies(block), scopeOf(desired))}`;
