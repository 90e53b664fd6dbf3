/** Mutants of channels, of keys by prefix, and of the order of a map's reads. */
import { failing, type InTests, type Mutant } from '../mutant.ts'

const ofChannels = (name: string): InTests => failing('packages/recipes/test/topic/channels', name)
const ofKeys = (name: string): InTests => failing('packages/recipes/test/table/map-keys', name)
const workload = (name: string): InTests =>
  failing('test/simulated/recipes/seeds', `${name} keeps its invariant`)

function mutant(
  id: string,
  bug: string,
  [file, from, to]: readonly [string, string, string],
  found: InTests,
): Mutant {
  const edits = [{ file: `packages/recipes/src/${file}`, from, to }]
  return { id, bug, origin: '', expects: [], edits, found }
}

export const channelAndKeyMutants: readonly Mutant[] = [
  mutant(
    'X1300',
    'a new listener gets the old messages of a router that is behind',
    ['channels/router.ts', 'listener.since = since', ''],
    ofChannels('after a lost session'),
  ),
  mutant(
    'X1301',
    'a listener skips the messages of a recreated topic',
    ['channels/router.ts', "if (isReset) listener.since = ''", ''],
    ofChannels('all listeners learn of a gap'),
  ),
  mutant(
    'X1302',
    'a busy listener misses messages in silence',
    ['channels/listener.ts', 'this.#backlog.push(item)', 'return'],
    workload('channels'),
  ),
  mutant(
    'X1303',
    'the shortest backlogs are dropped first',
    ['channels/backlog.ts', 'b.bytes - a.bytes', 'a.bytes - b.bytes'],
    ofChannels('the slowest listener'),
  ),
  mutant(
    'X1304',
    'a stopped listener still gets its backlog',
    ['channels/router.ts', 'listener.stop()', ''],
    ofChannels('a subscription ends by its'),
  ),
  mutant(
    'X1305',
    'a router continues at the end of the topic after a refused read',
    ['channels/router.ts', 'this.#open(events.offset)', 'this.#open()'],
    ofChannels('a refused read'),
  ),
  mutant(
    'X1306',
    'a prefix selects every key under a digest',
    ['table/cursor.ts', 'keyOf(path, znode).startsWith(prefix)', 'true'],
    workload('map-keys'),
  ),
  mutant(
    'X1307',
    'a search by prefix becomes the expiry index of the whole map',
    ['table/table.ts', "due || prefix !== '' ?", 'due ?'],
    ofKeys('keys has no expired key'),
  ),
  mutant(
    'X1308',
    'a read waits only for the last write of its key',
    ['table/unsettled-writes.ts', 'resolve(this.earlier?.settled)', 'resolve(undefined)'],
    ofKeys('a linearizable read follows'),
  ),
  mutant(
    'X1309',
    'take returns an expired value',
    ['map/shared-map.ts', 'result: unexpired(entry, time) })', 'result: entry })'],
    ofKeys('take gives a value'),
  ),
  mutant(
    'X1310',
    'after any gap, a new listener gets older messages',
    ['channels/router.ts', "reason === 'unknown-offset'", 'true'],
    ofChannels('a new listener gets neither'),
  ),
  mutant(
    'X1311',
    'a new listener is told of a gap before its time',
    ['channels/router.ts', 'if (offset <= listener.since) continue', ''],
    ofChannels('a new listener gets neither'),
  ),
]
