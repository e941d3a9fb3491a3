/** Formats remedies and commands for `belay` or for `kubectl`, whichever addresses the database. */
import { belay } from '../../../base/commandLine.ts';
import { kubectl, kubectlCreate } from '../../../model/kubectl.ts';
import { type RemedyScope, remedyCommand, remedyText } from '../../../model/remedy.ts';
import type { Block } from './decisions.ts';
import type { Desired } from './types.ts';

export function scopeOf({ namespace, name, kubernetes, deleting }: Desired): RemedyScope {
  if (kubernetes === undefined || deleting !== null) return { namespace, name };
  // A pod's hostname is POD.SERVICE.NAMESPACE.svc.DOMAIN. A project may belong to another Belay namespace.
  const [, , inHostname, svc] = kubernetes.groups[0]?.processes[0]?.hostname.split('.') ?? [];
  return { namespace, name, kubernetesNamespace: (svc === 'svc' && inHostname) || namespace };
}

/** The command that raises the feature compatibility version, or restarts all members. */
export const commandText = (desired: Desired, action: 'RaiseFCV' | 'RestartMembers'): string =>
  remedyCommand({ action, description: '' }, scopeOf(desired)) ?? '';

export function resumeExpiryText(desired: Desired): string {
  const { namespace, name, kubernetesNamespace } = scopeOf(desired);
  return kubernetesNamespace === undefined
    ? belay(namespace, 'resume-expiry', name)
    : kubectlCreate(kubernetesNamespace, name, 'Operation', { type: 'ResumeExpiry' });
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
export function backUpText(desired: Desired, snapshot = false): string {
  const { namespace, name, kubernetesNamespace } = scopeOf(desired);
  return kubernetesNamespace === undefined
    ? belay(namespace, 'backup', 'create', name, ...(snapshot ? ['--type', 'snapshot'] : []))
    : kubectlCreate(kubernetesNamespace, name, 'Backup', snapshot ? { type: 'snapshot' } : {});
}

/** A block with its own remedies. Only the status adds those for recovering from damage, which need every feature. */
export function blockText({ desired }: { readonly desired: Desired }, { detail, advice }: Block): string {
  const remedies = advice.flatMap((one) => ('recover' in one ? [] : one));
  return `${detail}; ${remedyText(remedies, scopeOf(desired))}`;
}
