/** Cuts the power when a merge has written a segment, or has begun to delete its parts. */
import { chainsOf } from '../../../../src/backup/archive/chains.ts';
import { powerCut, storedSegments, untilMoment } from '../../powerCut.ts';

export default powerCut(async (scenario) => {
  const countParts = async (): Promise<number> => {
    const segments = await storedSegments(scenario);
    return segments.length - chainsOf(segments).flat().length;
  };
  const before = await countParts();
  await untilMoment(
    'a merge writes a segment or deletes its parts',
    async () => (await countParts()) !== before,
  );
});
