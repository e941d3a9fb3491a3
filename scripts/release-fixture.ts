/** `npx node scripts/release-fixture.ts`: records the interfaces of every release in test/releases. Needs the git history. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { interfacesOf } from '../test/support/interfaces.ts';
import { installRelease, RELEASES } from '../test/support/release.ts';
import { writeFixture } from '../test/support/releaseFixtures.ts';
import { storedFields } from '../test/support/storedFields.ts';

for (const release of RELEASES) {
  const executable = await installRelease(release);
  const schema = readFileSync(path.join(executable, '../../docs/reference/belay.schema.json'), 'utf8');
  writeFixture(release, { ...(await interfacesOf(executable)), stored: storedFields(JSON.parse(schema)) });
}
