import type { OperationRule } from '../../core/operations/rule.ts';
import type { Requested } from '../../core/operations/types.ts';
import { memberOf } from '../../core/state.ts';
import { replacing } from './replace.ts';

/** Move: replaces a member on the named host, or on any host except its current one and the avoided ones. */
const MOVING = replacing<'Move'>(({ state }, { spec }) => {
  const from = memberOf(state, spec.member)?.host ?? null;
  const avoidHosts = [...new Set([...(from === null ? [] : [from]), ...spec.avoidHosts])];
  const { member, host = null, avoidDomains } = spec;
  return { member, host, avoidHosts, ...(avoidDomains && { avoidDomains }), because: 'Moving' };
});

export const MOVE: OperationRule = {
  ...MOVING,
  reached: ({ state: { members } }, { spec: { member, host } }: Requested<'Move'>) => {
    const isThere = members.some((m) => m.name === member && m.stage === 'active' && m.host === host);
    const isLeaving = members.some(({ replacement }) => replacement?.of === member);
    return isThere && !isLeaving ? `${member} is already on host ${host}` : null;
  },
};
