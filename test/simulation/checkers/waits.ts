/**
 * L3: A plan that has not converged has a step, a wait or a block. Every wait has a reason and a deadline, and every
 * block has a fix.
 */
import type { Checker } from '../runContext.ts';

export const waits: Checker = ({ sim }) => ({
  started: (_, provider) => {
    const mutable = provider as { -readonly [K in keyof typeof provider]: (typeof provider)[K] };
    const { plan } = provider;
    mutable.plan = (subject, observed, now) => {
      const planned = plan(subject, observed, now);
      const fail = (why: string): void => sim.trace.fail('L3', `${subject.object.metadata.name}: ${why}`);
      const { act, converged } = planned;
      const silent = act === null && planned.waits.length === 0 && planned.blocks.length === 0;
      if (silent !== converged)
        fail(
          converged
            ? 'converged with a step, wait or block'
            : 'not converged, but without a step, wait or block',
        );
      for (const wait of planned.waits) {
        if (wait.on === '' || wait.detail === '') fail('a wait without a reason');
        if (wait.until !== undefined && !(wait.until > now))
          fail(`a wait for ${wait.on} until ${wait.until - now} ms ago`);
      }
      for (const block of planned.blocks as readonly { by: string; detail: string; fix?: string }[]) {
        if (block.by === '' || block.detail === '' || !block.fix)
          fail(`a block without a reason or a fix: ${block.by}`);
      }
      if (act !== null && (act.because as string) === '') fail('an act without a reason');
      return planned;
    };
  },
});
