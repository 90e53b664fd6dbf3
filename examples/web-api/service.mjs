// What the API and the worker share.
import pg from 'pg'

const { DATABASE_URL, ENSEMBLE = DATABASE_URL, SECRET, DATA_DIR } = process.env

export const options = { dir: DATA_DIR, ensemble: ENSEMBLE, secret: SECRET }
export const database = new pg.Pool({ connectionString: DATABASE_URL })
// Without a listener, a restart of PostgreSQL would end the process.
database.on('error', (error) => console.error(error.message))
