/** `npx node scripts/release-fixture.ts`: records in test/releases what each release stored, and the interfaces of the previous one. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { interfacesOf } from '../test/support/interfaces.ts';
import { installRelease, PREVIOUS_RELEASE, RELEASES } from '../test/support/release.ts';
import { writeFixture } from '../test/support/releaseFixtures.ts';
import { storedFields } from '../test/support/storedFields.ts';

for (const release of RELEASES) {
  const executable = await installRelease(release);
  const schema = readFileSync(path.join(executable, '../../docs/reference/belay.schema.json'), 'utf8');
  const interfaces = release === PREVIOUS_RELEASE ? await interfacesOf(executable) : {};
  writeFixture(release, { ...interfaces, stored: storedFields(JSON.parse(schema)) });
}
