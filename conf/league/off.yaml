folder: null # self-play against itself alone
matchmaking: alphastar
