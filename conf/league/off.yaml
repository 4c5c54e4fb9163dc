folder: null # self-play against itself alone
