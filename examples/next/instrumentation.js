/** Runs when a server starts, and not during the build. */
export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { conclave } = await import('./conclave.js')
    const { app } = await conclave()
    app.schedule('report', '*/5 * * * * *', ({ plannedAt }) => {
      console.log(`process ${process.pid} writes the report of ${plannedAt.toISOString()}`)
    })
  }
}
