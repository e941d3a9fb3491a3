/** Deletes a user, and restores to a time at which it existed. It must stay deleted. */
import { SECOND } from '../../../../src/base/units.ts';
import { documentOf } from '../../../support/backups.ts';
import { type Change, isManaged } from '../../event.ts';
import { timeTarget } from '../../judge/exact.ts';
import { Violation } from '../../judge/violation.ts';
import { restoreInPlace } from '../../requests.ts';

export default {
  needs: isManaged,
  onlyByName: true,
  async run(scenario) {
    const { site, shop } = scenario;
    const username = scenario.newName('former');
    const spec = {
      mongodbResourceRef: { name: 'shop' },
      username,
      roles: [{ name: 'readWrite', db: 'live' }],
    };
    await site.belayWith(
      JSON.stringify(documentOf('MongoDBUser', username, spec)),
      'apply',
      '-f',
      '-',
      '--wait',
    );
    const time = (Math.ceil(Date.now() / SECOND) + 1) * SECOND;
    await scenario.until('a restorable time with the user', async () =>
      shop.targets(true).some(({ from, to }) => from <= time && time <= to),
    );
    await site.belay('delete', 'mongodbuser', username);
    const { flags, expected } = timeTarget(scenario, time);
    await restoreInPlace(scenario, ['create', 'shop', ...flags], expected);
    const { users } = await scenario.asAdmin(
      (client) => client.db('admin').command({ usersInfo: username }),
      'userAdmin',
    );
    if (users.length > 0) throw new Violation('Exact', `the deleted user ${username} has returned`);
  },
} satisfies Change;
