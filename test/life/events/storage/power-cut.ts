/** Cuts the power just after the status has offered a later time. */
import { offeredEnd, powerCut, untilMoment } from '../../powerCut.ts';

export default powerCut(async (scenario) => {
  const before = await offeredEnd(scenario);
  await untilMoment('a later time is offered', async () => (await offeredEnd(scenario)) > before);
});
