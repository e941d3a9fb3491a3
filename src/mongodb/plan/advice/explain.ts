/** Turns the advice of blocks and stalled waits into remedies and text. */
import { type Remedy, type RemedyScope, remedyText } from '../../../model/remedy.ts';
import type { Advice, Block, ExplainedBlock } from '../decisions.ts';
import type { PlannerInput } from '../planner.ts';
import type { Desired } from '../types.ts';
import { dataRecovery, memberRecovery, setRecovery } from './recovery.ts';

export function scopeOf({ namespace, name, kubernetes, deleting }: Desired): RemedyScope {
  if (kubernetes === undefined || deleting !== null) return { namespace, name };
  // A pod's hostname is POD.SERVICE.NAMESPACE.svc.DOMAIN. A project may belong to another Belay namespace.
  const [, , inHostname, svc] = kubernetes.groups[0]?.processes[0]?.hostname.split('.') ?? [];
  return { namespace, name, kubernetesNamespace: (svc === 'svc' && inHostname) || namespace };
}

export const remediesFor = (input: PlannerInput, advice: readonly Advice[]): readonly Remedy[] =>
  advice.flatMap((one) => {
    if (!('recover' in one)) return one;
    if (one.recover === 'data') return dataRecovery(input);
    return one.recover === 'member' ? memberRecovery(input, one.name) : setRecovery(input, one.name);
  });

export function explain(input: PlannerInput, block: Block): ExplainedBlock {
  const remedies = remediesFor(input, block.advice);
  return { ...block, remedies, fix: remedyText(remedies, scopeOf(input.desired)) };
}

export const blockText = (input: PlannerInput, block: Block): string =>
  `${block.detail}; ${explain(input, block).fix}`;
