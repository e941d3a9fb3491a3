import { isHealthy, type MemberView } from '../../core/interpret.ts';

/** The first healthy router, or null. */
export function workingRouter(all: readonly MemberView[]): MemberView | null {
  return (
    all.find((v) => v.member.role === 'router' && v.member.stage !== 'removing' && isHealthy(v, all)) ?? null
  );
}
