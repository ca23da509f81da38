rate: 5
part: {b: x}
