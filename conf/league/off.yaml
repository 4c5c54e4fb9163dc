folder: null # plain self-play
