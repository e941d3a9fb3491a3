import type { OperationRule } from '../../core/operations/rule.ts';
import { memberOf } from '../../core/state.ts';
import { replacing } from './replace.ts';

/** Move: replaces a member on the named host, or on any host except its current one and the avoided ones. */
export const MOVE: OperationRule = replacing<'Move'>(({ state }, { spec }) => {
  const from = memberOf(state, spec.member)?.host ?? null;
  const avoidHosts = [...new Set([...(from === null ? [] : [from]), ...spec.avoidHosts])];
  const { member, host = null, avoidDomains } = spec;
  return { member, host, avoidHosts, ...(avoidDomains && { avoidDomains }), because: 'Moving' };
});
