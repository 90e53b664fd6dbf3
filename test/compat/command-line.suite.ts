/** Runs the tests of the command line on the server that `npm run suite -- compat` has started. */
import '../../packages/cli/test/dump-commands.real.test.ts'
import '../../packages/cli/test/locks-command.test.ts'
import '../../packages/cli/test/owner-commands.real.test.ts'
import '../../packages/cli/test/read-commands.test.ts'
import '../../packages/cli/test/write-commands.real.test.ts'
