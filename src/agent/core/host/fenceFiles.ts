import { asBelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import type { FenceMemory } from '../../../channel/fence.ts';
import { derivedWrite, readJson, readText, writeJson } from '../../../system/files.ts';
import type { Layout } from '../layout.ts';

export const fenceFiles = (layout: Layout, log: Log): FenceMemory => ({
  load: () => (readJson(layout.fences) ?? {}) as Record<string, number>,
  save: (epochs) => writeJson(layout.fences, epochs),
  loadMark: () => readText(layout.mark),
  // The mark is only evidence, so failing to store it must not refuse the request.
  saveMark: (mark) => {
    try {
      derivedWrite(layout.mark, mark);
    } catch (failure) {
      log.debug('failed to record the store mark', { error: asBelayError(failure).message });
    }
  },
});
