/** Holds back a member whose supplied certificate is missing or invalid. */

import { manual } from '../../../../model/remedies/remedy.ts';
import type { Decision } from '../decisions.ts';
import { memberBlocked, type PlannerInput, wait } from '../planner.ts';
import type { MemberState } from '../types.ts';
import { usesTls } from './supplied.ts';

export function certificateRejection(input: PlannerInput, { name, process }: MemberState): Decision | null {
  const problem = input.observed.certificates?.problems[name];
  // The kubelet updates a mounted Secret with a delay.
  if (process !== undefined && problem?.reason === 'SecretMissing')
    return wait('ObservationStale', problem.message, name);
  const fix = `apply a Secret with a valid certificate${process ? '' : ', or remove spec.security.tls.certsSecretPrefix'}`;
  return problem === undefined
    ? null
    : memberBlocked(name, 'InvalidCertificate', problem.message, manual(fix));
}

/** Withholds the config of a member that has no certificate to start with. */
export const missingCertificate = (input: PlannerInput, member: MemberState): Decision | null =>
  usesTls(member) || input.state.goal?.tlsMode === 'disabled' ? null : certificateRejection(input, member);
